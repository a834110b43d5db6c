/** Programs that start another one: their options with a value, and how many words follow them. */
const WRAPPERS: Readonly<Record<string, { valued: string; words: number }>> = {
  chronic: { valued: "", words: 0 },
  env: { valued: "uC", words: 0 },
  exec: { valued: "a", words: 0 },
  flock: { valued: "wE", words: 1 },
  ionice: { valued: "cnp", words: 0 },
  nice: { valued: "n", words: 0 },
  nohup: { valued: "", words: 0 },
  setsid: { valued: "", words: 0 },
  sudo: { valued: "ugCh", words: 0 },
  time: { valued: "fo", words: 0 },
  timeout: { valued: "ks", words: 1 },
};

/** Programs whose first argument says more than their own name. */
const RUNNERS = /^(?:(?:ba|da|z|k)?sh|python[\d.]*|php[\d.]*|perl|ruby|node|run-parts)$/;

/** What only prepares the work: `cd /srv && …`, `[ -x … ] && …`. */
const PREPARES = /^(?:cd|pushd|if|command|test|\[+|export|source|\.|sleep|set|umask|true|:|!)$/;

/** Twice the longest command that Debian's cron accepts. It bounds the cost of the patterns. */
export const MAX_COMMAND = 2000;

/** A short name for a command: `backup` for `/usr/local/bin/backup.sh --full`. */
export function nameOfCommand(command: string): string {
  const [program, ...rest] = callsOf(command).find(([first = ""]) => !PREPARES.test(first)) ?? [];
  if (program === undefined) return "job";
  const name = baseName(program);
  const next = rest.find((word) => !word.startsWith("-"));
  if (next === undefined) return name;
  if (RUNNERS.test(name)) return baseName(next);
  return /^[a-z][a-z:_-]*$/.test(next) ? `${name}-${next}` : name;
}

/** The programs and scripts that a command runs. */
export function programsOf(command: string): readonly string[] {
  return callsOf(command).flatMap(([first = "", ...rest]) => {
    const script = rest.find((word) => !word.startsWith("-"));
    const isRunner = RUNNERS.test(baseName(first)) || /^(?:\.|source|java)$/.test(first);
    return isRunner && script !== undefined ? [first, script] : [first];
  });
}

/** Each program that a command calls, with its arguments. */
function callsOf(command: string): readonly (readonly string[])[] {
  return command
    .slice(0, MAX_COMMAND)
    .replace(/(?<=\w=)(?:"\$?[^"$`]*"|'[^']*')/g, "")
    .split(/&&|\|\||[;|\n`]|\$\(|(?<![<>])&(?!>)/)
    .map((part) =>
      afterWrappers(
        part
          .replace(/["'(){}$]/g, " ")
          .split(/\s+/)
          .filter(Boolean),
      ),
    )
    .filter((words) => words.length > 0);
}

/** A pattern for one of the programs where a command starts, also behind a wrapper. */
export function program(names: string): string {
  const start = String.raw`(?:^|[;&|({!\`\n]|-[a-z]*c\s+["']?|\b(?:if|then|else|do|while|until)\s)`;
  const wrappers = Object.keys(WRAPPERS).join("|");
  const wrapper = String.raw`(?:(?:\S*/)?(?:${wrappers})\s[^;&|]{0,200}?|(?:\w+=\S*\s+)+)?`;
  return String.raw`${start}\s*${wrapper}(?<![\w.-])(?:/[\w/]*/)?(?:${names})(?=[\s;&|)"'\`]|$)`;
}

export const anyOf = (...patterns: readonly string[]): RegExp => new RegExp(patterns.join("|"));

/** A pattern for the words between a program and one of its options. */
export const OPTIONS: string = String.raw`(?:\s+[^\s;&|]+){0,30}?\s+`;

/** Whether a word is a shell builtin or a common program, and no usual account name. */
export function isKnownProgram(word: string): boolean {
  return Object.hasOwn(WRAPPERS, word) || [RUNNERS, PREPARES, TOOLS].some((one) => one.test(word));
}

const TOOLS = new RegExp(
  "^(?:for|while|until|case|eval|trap|ulimit|grep|sed|awk|pgrep|pidof|pkill|killall|ssh|scp|" +
    "echo|printf|date|cat|find|rm|cp|mv|tar|touch|mkdir|chmod|chown|rsync|rclone|" +
    "curl|wget|docker|systemctl|service|certbot|logrotate|npm|bundle|pg_dump|mysqldump)$",
);

/** `bash -l -c`, `bundle exec` and the like: the command follows them. */
const LAUNCHER = new RegExp(
  String.raw`^(?:\S*/)?(?:(?:(?:ba|da|a|z|k)?sh|su|runuser)(?: [\w-]+)*? -[a-z]*c` +
    "|(?:bundle|rbenv) exec|(?:poetry|pipenv|uv) run|-c|then) ",
);

function afterWrappers(words: readonly string[]): readonly string[] {
  let rest = words;
  for (;;) {
    while (/^\w+=/.test(rest[0] ?? "")) rest = rest.slice(1);
    const [launcher] = LAUNCHER.exec(rest.join(" ")) ?? [];
    if (launcher !== undefined) {
      rest = rest.slice(launcher.trim().split(" ").length);
      continue;
    }
    const program = baseName(rest[0] ?? "");
    const wrapper = Object.hasOwn(WRAPPERS, program) ? WRAPPERS[program] : undefined;
    if (wrapper === undefined) return rest;
    rest = rest.slice(1);
    while (rest[0]?.startsWith("-")) {
      const takesNext = rest[0].length === 2 && wrapper.valued.includes(rest[0].slice(1));
      rest = rest.slice(takesNext ? 2 : 1);
    }
    rest = rest.slice(wrapper.words);
  }
}

function baseName(path: string): string {
  const last = path.replace(/\/+$/, "").replace(/^.*\//, "");
  return last.replace(/\.(?:sh|bash|py|pl|php|rb|m?js|ts|jar)$/, "");
}
