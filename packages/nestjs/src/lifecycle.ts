import { createScheduler, type JobHandlers, type Scheduler } from "@mesh/scheduler";
import type {
  OnApplicationBootstrap,
  OnApplicationShutdown,
  OnModuleDestroy,
} from "@nestjs/common";
import { Logger } from "@nestjs/common";
import type { DiscoveryService } from "@nestjs/core";
import { checkFactories, checkMethods, discover, type Provider } from "./discovery.ts";
import { checkOptions, type MeshModuleOptions } from "./options.ts";
import { drainOnSignal } from "./signals.ts";

export const LIFECYCLE: symbol = Symbol.for("@mesh/nestjs/lifecycle");

export const HOOKS: symbol = Symbol("MeshModuleHooks");

type Hooks = OnApplicationBootstrap & OnModuleDestroy & OnApplicationShutdown;

/** The scheduler, and the hooks that start and stop it with the application. */
export interface Lifecycle {
  /** The factory of `SCHEDULER`. Nest does not call it if a test overrides that provider. */
  provideScheduler(): Scheduler<JobHandlers>;
  readonly hooks: Hooks;
}

export function createLifecycle(
  options: MeshModuleOptions,
  discovery: DiscoveryService,
): Lifecycle {
  checkOptions(options);
  const {
    owner,
    scheduleNamespace: namespace,
    enqueueOnly,
    concurrency,
    prefetch,
    drainSeconds,
    ...settings
  } = options;
  const providers = [...discovery.getProviders(), ...discovery.getControllers()];
  startLastAndStopFirst(providers);
  const { work, schedules } = discover(providers, settings.work);
  if (owner === undefined && !enqueueOnly && (schedules.length > 0 || namespace !== undefined)) {
    throw new TypeError('MeshModule: schedules need an owner: add the option owner: "my-service"');
  }
  const scheduler = createScheduler({ ...settings, work });
  const drain = (): Promise<void> => scheduler.stop({ drainSeconds });
  let isProvided = false;
  let ignoreSignals: (() => void) | undefined;
  const hooks: Hooks = {
    async onApplicationBootstrap() {
      try {
        checkFactories(providers);
        if (enqueueOnly || !isProvided) return;
        checkMethods(providers);
        if (owner !== undefined) {
          const { warnings } = await scheduler.sync(schedules, {
            owner,
            ...(namespace !== undefined && { namespace }),
          });
          for (const { pointer = "", message } of warnings) {
            const index = Number(pointer.split("/")[1]);
            Logger.warn(`${schedules[index]?.name}: ${message}`, "MeshModule");
          }
        }
        await scheduler.start({ concurrency, prefetch });
        ignoreSignals = drainOnSignal(drain);
      } catch (error) {
        // Nest calls no shutdown hooks after a failed start.
        await scheduler.stop();
        throw error;
      }
    },
    onModuleDestroy: () => drain().finally(ignoreSignals),
    // Nest serves requests until just before this hook, and an enqueue reopens the store.
    onApplicationShutdown: () => scheduler.stop(),
  };
  return {
    hooks,
    provideScheduler() {
      isProvided = true;
      return scheduler;
    },
  };
}

/**
 * Nest destroys modules in order of their distance from the root, and starts them in reverse.
 * Handlers may use any provider, so the hooks' module must come even before the root. Nest has no
 * public way to say so, and this is the only use of its internal `distance`.
 */
function startLastAndStopFirst(providers: readonly Provider[]): void {
  if (providers.filter(({ token }) => token === LIFECYCLE).length > 1) {
    throw new TypeError("MeshModule is imported twice: it is global, so keep only one import");
  }
  const host = providers.find(({ token }) => token === HOOKS)?.host;
  if (host !== undefined) host.distance = -1;
}
