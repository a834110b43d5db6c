export { type Restored, restoreState } from "./db/restore.ts";
export { isStartError, StartError, type StartErrorCode } from "./errors/start-error.ts";
export type { ServerConfig } from "./server/config.ts";
export { type RunningServer, startServer } from "./server/start.ts";
