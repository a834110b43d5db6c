export { hideSecrets, secretAdvice, withoutSecrets } from "./clear-secrets.ts";
export { importCompose, importOfelia } from "./compose.ts";
export { importCrontab } from "./crontab.ts";
export type { Entry, HostMount, ImportOptions, RunAs, Search } from "./entry.ts";
export { formatOf } from "./file-format.ts";
export { importKubernetes } from "./kubernetes.ts";
export { hasMoved, type NextStart, nextStarts } from "./next-starts.ts";
export { isWithin, offersOf } from "./offers.ts";
export { isUserName } from "./user-column.ts";
