export { isStartError, StartError, type StartErrorCode } from "./errors/start-error.ts";
export { withAlertVariables } from "./server/alert-variables.ts";
export type { ServerConfig } from "./server/config.ts";
export { type Restored, restoreState } from "./server/restore.ts";
export { type RunningServer, startServer } from "./server/start.ts";
