import { fileURLToPath } from "node:url";

export interface Alias {
  readonly find: RegExp;
  readonly replacement: string;
}

const at = (path: string): string => fileURLToPath(new URL(path, import.meta.url));

/** Workspace names resolve to sources, so that a test sees the code as it stands, not a build. */
export const SOURCES: readonly Alias[] = [
  {
    find: /^@mesh\/(cron|jobs|concurrency|declaration|scheduler)\/([a-z-]+)$/,
    replacement: at("../$1/src/$2.ts"),
  },
  {
    find: /^@mesh\/(?!cli$|server$|agent$|lab$)([a-z]+)$/,
    replacement: at("../$1/src/index.ts"),
  },
];

/** The `execArgv` with which a child process loads those sources. */
export const FROM_SOURCES: string[] = ["--import", new URL("use-sources.ts", import.meta.url).href];
