// What a shell command needs of its machine: the files that it works on, and local servers.
import { normalizePath } from "../model/paths.ts";
import { anyOf, MAX_COMMAND, OPTIONS, program, programsOf } from "./programs.ts";

/** Paths that mean the same in each container, and folders of programs. */
const EVERYWHERE = /^\/(?:dev|proc|(?:usr\/(?:local\/)?)?s?bin)(?:\/|$)/;
const PATH = new RegExp(
  String.raw`(?:^|[\s=;&|(<>"'\x60,@]|(?<=[\s=]/\S{0,200}):|\s-[a-zA-Z]+)` +
    String.raw`(/(?!/)[\p{L}\p{N}_.@+/-]*)(?=(.?))`,
  "gu",
);

/**
 * The absolute paths of the data that a command names. Its programs and scripts are not among
 * them, since a run fails without those. A path that the shell completes yields its folder.
 */
export function dataPaths(command: string): readonly string[] {
  const programs = programsOf(command);
  const text = command.slice(0, MAX_COMMAND);
  const paths = [...text.matchAll(PATH)].flatMap(([, path = "", next = ""]) => {
    // A slash before a special character begins a pattern, as for sed, and not a path.
    if (programs.includes(path) || (path === "/" && !/^[\s"'*]?$/.test(next))) return [];
    return normalizePath(/[$*?[{`]/.test(next) ? path.replace(/[^/]*$/, "") : path);
  });
  const [, directory = ""] = /\bcd\s+["']?(\/[^\s"';&|]*)/.exec(text) ?? [];
  const above = directory && text.match(/(?<=[\s="'])\.\.(?:\/[\w./-]*)?(?![\w.])/g);
  for (const path of above || []) paths.push(normalizePath(`${directory}/${path}`));
  return [...new Set(paths)].filter((path) => !EVERYWHERE.test(path));
}

const DATABASE_CLIENTS =
  "psql|pg_dump|pg_dumpall|vacuumdb|reindexdb|mysql\\w*|mariadb[\\w-]*|mongo\\w*|" +
  "(?:redis|valkey)-cli|influx";
const LOCAL_CLIENT = anyOf(`${program(DATABASE_CLIENTS)}(?![^;&|]*(?:\\s-h|\\s--host|://))`);
const LOCAL_PROCESS = anyOf(
  String.raw`\b(?:localhost|127\.0\.0\.1|0\.0\.0\.0)\b`,
  program("kill|pkill|killall|supervisorctl|apachectl|apache2ctl|caddy|s6-svc"),
  program(`nginx${OPTIONS}-s`),
);

/** Whether a command talks to a server beside it. In a pipe, a failure to connect goes unseen. */
export function usesLocalServer(command: string, variables: object): boolean {
  const settings = Object.entries(variables).map(([name, value]) => `${name}=${value}`);
  const hasHost = [command, ...settings].some((text) =>
    /\b(?:PGHOST|MYSQL_HOST)=(?!\/|localhost|127\.)/.test(text),
  );
  return LOCAL_PROCESS.test(command) || (!hasHost && LOCAL_CLIENT.test(command));
}
