export type { AgentConfig, EngineChoice } from "./config.ts";
export { type FoundEngine, findEngine } from "./engine/detect.ts";
export type { RegistryCredentials } from "./engine/docker/image-pull.ts";
export type { Clock } from "./runtime/clock.ts";
export { type RunningAgent, startAgent } from "./start-agent.ts";
export { isStartError, StartError, type StartErrorCode } from "./start-error.ts";
