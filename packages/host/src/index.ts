export type { AgentConfig, EngineChoice } from "./agent/config.ts";
export { type KnownEngine, lastEngine } from "./agent/known-engine.ts";
export { type RunningAgent, startAgent } from "./agent/start-agent.ts";
export { type FoundEngine, findEngine } from "./engine/docker/detect.ts";
export type { RegistryCredentials } from "./engine/docker/registries.ts";
export type { Clock } from "./runtime/clock.ts";
export { isStartError, StartError, type StartErrorCode } from "./runtime/start-error.ts";
