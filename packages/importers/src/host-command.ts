// What a command line of a shell says about itself: a name for it, and what it needs of its
// machine. Both are only for people, so a guess is enough; nothing that runs depends on it.
import { normalizeMountPath } from "@mesh/kubernetes";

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

/** A short name for a command: `backup` for `/usr/local/bin/backup.sh --full`. */
export function nameOfCommand(command: string): string {
  const parts = command.slice(0, 1000).split(/&&|\|\||[;|\n]|(?<![<>])&(?!>)/);
  for (const part of parts) {
    const words = part
      .replace(/["'`(){}$]/g, " ")
      .split(/\s+/)
      .filter(Boolean);
    const [program, ...rest] = afterWrappers(words);
    if (program === undefined || PREPARES.test(program)) continue;
    const name = baseName(program);
    const next = rest.find((word) => !word.startsWith("-"));
    if (next === undefined) return name;
    if (RUNNERS.test(name)) return baseName(next);
    return /^[a-z][a-z:_-]*$/.test(next) ? `${name}-${next}` : name;
  }
  return "job";
}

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

/** Paths that every image has, or that mean the same in each. */
const EVERYWHERE = /^\/(?:dev|proc)(?:\/|$)|^\/(?:usr\/)?s?bin\/(?:sh|env|test|true|false)$|^\/$/;
const PATH = /(?:(?:^|[\s=;&|(<>"'`:,@])|\s-[a-zA-Z]+)(\/(?!\/)[\p{L}\p{N}_.@+/-]*)/gu;

/** The files and folders of its machine that a command names by their absolute paths. */
export function pathsOfCommand(command: string): readonly string[] {
  const found = [...command.slice(0, 10_000).matchAll(PATH)];
  const paths = found.map(([, path = ""]) => normalizeMountPath(path));
  return [...new Set(paths)].filter((path) => !EVERYWHERE.test(path));
}

const MOST_PATHS = 5;

/** The first few paths, and how many more there are. */
export function listPaths(paths: readonly string[]): string {
  const rest = paths.length - MOST_PATHS;
  return paths.slice(0, MOST_PATHS).join(", ") + (rest > 0 ? ` and ${rest} more` : "");
}
