import { createScheduler, type JobHandlers, type Scheduler } from "@mesh/scheduler";
import type {
  OnApplicationBootstrap,
  OnApplicationShutdown,
  OnModuleDestroy,
} from "@nestjs/common";
import { Logger } from "@nestjs/common";
import type { DiscoveryService } from "@nestjs/core";
import { checkFactories, discover, type Provider } from "./discovery.ts";
import { checkOptions, type MeshModuleOptions } from "./options.ts";

export const LIFECYCLE: symbol = Symbol.for("@mesh/nestjs/lifecycle");

/** The scheduler, and the hooks that start and stop it with the application. */
export interface Lifecycle extends OnApplicationBootstrap, OnModuleDestroy, OnApplicationShutdown {
  readonly scheduler: Scheduler<JobHandlers>;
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
    drainSeconds = 25,
    ...settings
  } = options;
  const providers = [...discovery.getProviders(), ...discovery.getControllers()];
  startLastAndStopFirst(providers);
  const { work, schedules } = discover(providers, settings.work);
  if (owner === undefined && !enqueueOnly && (schedules.length > 0 || namespace !== undefined)) {
    throw new TypeError('MeshModule: schedules need an owner: add the option owner: "my-service"');
  }
  const scheduler = createScheduler({ ...settings, work });
  return {
    scheduler,
    async onApplicationBootstrap() {
      try {
        checkFactories(providers);
        if (enqueueOnly) return;
        if (owner !== undefined) {
          const { warnings } = await scheduler.sync(schedules, { owner, namespace });
          for (const { pointer = "", message } of warnings) {
            const index = Number(pointer.split("/")[1]);
            Logger.warn(`${schedules[index]?.name}: ${message}`, "MeshModule");
          }
        }
        await scheduler.start({ concurrency, prefetch });
      } catch (error) {
        // Nest calls no shutdown hooks after a failed start.
        await scheduler.stop();
        throw error;
      }
    },
    onModuleDestroy: () => scheduler.stop({ drainSeconds }),
    // Nest serves requests until just before this hook, and an enqueue reopens the store.
    onApplicationShutdown: () => scheduler.stop(),
  };
}

/**
 * Nest destroys modules in order of their distance from the root, and global ones last. Handlers
 * may use any provider, so this module must come even before the root.
 */
function startLastAndStopFirst(providers: readonly Provider[]): void {
  const [own, second] = providers.filter(({ token }) => token === LIFECYCLE);
  if (second !== undefined) {
    throw new TypeError("MeshModule is imported twice: it is global, so keep only one import");
  }
  if (own?.host !== undefined) own.host.distance = -1;
}
