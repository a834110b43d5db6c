export {
  InjectScheduler,
  OnFailed,
  SCHEDULER,
  Schedule,
  type ScheduleOptions,
  Undo,
  Work,
  type WorkOptions,
} from "./decorators.ts";
export { MeshModule, type MeshModuleAsyncOptions } from "./module.ts";
export type { MeshModuleOptions } from "./options.ts";
