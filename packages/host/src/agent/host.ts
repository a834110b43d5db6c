import { setMaxListeners } from "node:events";
import { AGENT_PROTOCOL, type NodeStatus, type RegisterRequest } from "@mesh/protocol";
import type { Accounts } from "../containers/accounts.ts";
import { createImagePruner } from "../containers/image-pruner.ts";
import { createOutputs } from "../containers/log-collector.ts";
import type { Engine, LimitKind } from "../engine/engine.ts";
import { messageOf } from "../engine/errors.ts";
import { hostLabels } from "../engine/labels.ts";
import { retry } from "../engine/retry.ts";
import { guardedJournal, type Journal } from "../journal/journal.ts";
import { createAppliers } from "../modules/appliers.ts";
import { createContainerSpecs } from "../modules/container-spec.ts";
import type { ModuleFiles } from "../modules/files.ts";
import { openRunsReporter } from "../modules/open-runs.ts";
import { createReconciler } from "../modules/reconciler.ts";
import { createRuns, type Runs } from "../modules/runs.ts";
import { createSchedules } from "../modules/schedules.ts";
import { createServices } from "../modules/services.ts";
import { createStepSecrets, type SecretStore } from "../modules/step-secrets.ts";
import type { Clock } from "../runtime/clock.ts";
import type { Log } from "../runtime/log.ts";
import type { HostSettings } from "../runtime/settings.ts";
import { createWakeSignal } from "../runtime/wake-signal.ts";
import { createLink } from "../server/connection.ts";
import type { AgentClient } from "../server/context.ts";
import { createServerClock } from "../server/server-clock.ts";
import { createClaimDeletions } from "../tasks/claim-deletions.ts";
import { createLeaseGuard } from "../tasks/lease-guard.ts";
import type { FolderCheck } from "../tasks/offered-folders.ts";
import { createTasks, type Tasks } from "../tasks/runner.ts";
import type { Secrets } from "../tasks/secrets.ts";
import { createHealth, type DiskCheck } from "./health.ts";
import { createIntake } from "./intake.ts";
import { recover } from "./recover.ts";

/** The settings and adapters of a host; it reaches the outside only through these. */
export interface HostParts {
  readonly settings: HostSettings;
  readonly engine: Engine;
  /** Why the engine did not respond at the start, if it did not. */
  readonly engineProblem?: string | undefined;
  /** The limits that the engine could not enforce at the start. */
  readonly unenforced?: readonly LimitKind[] | undefined;
  readonly journal: Journal;
  readonly clock: Clock;
  readonly files: ModuleFiles;
  readonly accounts: Accounts;
  readonly secrets: Secrets;
  readonly secretStore: SecretStore;
  readonly checkFolder: FolderCheck;
  readonly checkDisks: DiskCheck;
  readonly client: AgentClient;
  readonly log: Log;
}

export interface Host {
  status(): NodeStatus;
  /** Pulls the image unless it is there. */
  pull(image: string): Promise<void>;
  /** Resolves with the reason if the agent had to end by itself. */
  readonly failed: Promise<unknown>;
  /**
   * Ends the agent; its containers go on and are adopted at the next start, or, with
   * `stopWorkloads`, are stopped and removed first, and what became of them is reported.
   */
  stop(options?: { readonly stopWorkloads?: boolean | undefined }): Promise<void>;
}

/** How long a stop waits for the server to take the last reports. */
const FLUSH_MS = 2000;

/** Starts a host. It resumes the work in its journal, whether or not the server is reachable. */
export function startHost(outside: HostParts): Host {
  const { clock, log } = outside;
  const end = createEnd(log);
  const journal = guardedJournal(outside.journal, end.fail);
  const pruner = createImagePruner({ ...outside, journal, signal: end.accepting });
  const parts = { ...outside, journal, engine: pruner.engine };
  const { runs, tasks, services, link, intake, health, begin } = wire(parts, end);
  pruner.watch(health.isDiskFull).catch(end.fail);
  const begun = begin().catch(end.fail);
  const linked = link.run(begun);
  return {
    status: intake.status,
    pull: (image) => parts.engine.ensureImage(image, { policy: "IfNotPresent" }),
    failed: end.failed,
    stop: async ({ stopWorkloads = false } = {}) => {
      end.stopAccepting();
      // An agent that has failed has already detached from its work.
      if (stopWorkloads && !end.signal.aborted) {
        await begun;
        await services.idle();
        await stopEverything(parts, runs, tasks, end.signal);
        let cancel = (): void => {};
        const timeout = new Promise<void>((resolve) => {
          cancel = clock.after(FLUSH_MS, resolve);
        });
        await Promise.race([link.flush().catch(() => undefined), timeout]);
        // A timer that is left keeps the process alive for as long.
        cancel();
      }
      end.stop();
      await Promise.allSettled([begun, linked, runs.idle()]);
      journal.close();
    },
  };
}

/** A host stops in two steps: it accepts no new work, and then detaches from running work. */
interface End {
  /** Aborts when nothing new is begun any more. */
  readonly accepting: AbortSignal;
  /** Aborts when the agent detaches; containers keep running. */
  readonly signal: AbortSignal;
  readonly failed: Promise<unknown>;
  stopAccepting(): void;
  stop(): void;
  fail(error: unknown): void;
}

function createEnd(log: Log): End {
  const intake = new AbortController();
  const ending = new AbortController();
  // Everything that waits listens for the end, so there is no usual number of listeners.
  setMaxListeners(0, intake.signal, ending.signal);
  const { promise: failed, resolve: onFailed } = Promise.withResolvers<unknown>();
  const stop = (): void => {
    intake.abort();
    ending.abort();
  };
  return {
    accepting: intake.signal,
    signal: ending.signal,
    failed,
    stopAccepting: () => intake.abort(),
    stop,
    // An agent that cannot write its records must not go on: what it did would be forgotten. Its
    // containers do, and the next start adopts them.
    fail: (error) => {
      if (ending.signal.aborted) return;
      log.error({ reason: messageOf(error) }, "journal failure: the agent is exiting");
      stop();
      onFailed(error);
    },
  };
}

/** Connects the parts of the host. */
function wire(parts: HostParts, end: End) {
  const { settings, journal, clock } = parts;
  const { signal, accepting, fail: onFatal } = end;
  const [reports, heartbeats, output] = [
    createWakeSignal(),
    createWakeSignal(),
    createWakeSignal(),
  ];
  const onChange = heartbeats.notify;
  const health = createHealth({ ...parts, signal: accepting, onChange });
  const specs = createContainerSpecs({ ...parts, health });
  const { isDiskFull } = health;
  const outputs = createOutputs({ ...parts, signal, onFatal, isDiskFull, onOutput: output.notify });
  const common = { ...parts, specs, outputs, signal, onFatal, onReport: reports.notify };
  const stepSecrets = createStepSecrets(parts);
  const runs = createRuns({ ...common, stepSecrets });
  const services = createServices({ ...common, signal: accepting, onChange });
  const schedules = createSchedules({ ...common, runs, signal: accepting });
  const appliers = createAppliers({ ...parts, services, schedules, runs });
  const { node } = settings;
  const converging = { ...parts, appliers, node, signal: accepting, onFatal };
  const reconciler = createReconciler({
    ...converging,
    onChange: () => {
      stepSecrets.save();
      onChange();
    },
  });
  const guard = createLeaseGuard({
    clock,
    journal,
    settings,
    signal: accepting,
    onExpiry: (taskIds, graceSeconds) => tasks.stopAll("nodeLost", graceSeconds, taskIds),
  });
  const tasks = createTasks({
    ...common,
    health,
    holdsLease: guard.holds,
    onNearDeadline: onChange,
  });
  const receivers = { reconciler, services, tasks, stepSecrets };
  const intake = createIntake({ ...parts, ...receivers, health, onChange });
  const link = createLink({
    ...parts,
    registration: registrationOf(settings, parts.engine),
    unenforced: health.unenforced,
    signal: accepting,
    reports,
    heartbeats,
    output,
    status: intake.status,
    generation: intake.generation,
    modules: intake.modules,
    stopping: tasks.stopping,
    ending: tasks.ending,
    serverClock: createServerClock(clock),
    secretsRevision: stepSecrets.revision,
    deletions: createClaimDeletions({ ...parts, signal: accepting, onChange }),
    onLease: guard.granted,
    onOpenRuns: openRunsReporter(common),
    onCancel: runs.cancel,
    onPoll: intake.take,
    onAcknowledged: tasks.afterAcknowledgement,
  });
  const begin = async (): Promise<void> => {
    health.watch().catch(onFatal);
    await recover({ ...parts, signal, runs, tasks });
    if (accepting.aborted) return;
    tasks.afterAcknowledgement();
    guard.start();
    schedules.start();
    reconciler.resume();
  };
  return { runs, tasks, services, link, intake, health, begin };
}

async function stopEverything(
  { engine, clock, settings }: HostParts,
  runs: Runs,
  tasks: Tasks,
  signal: AbortSignal,
): Promise<void> {
  await Promise.allSettled([
    ...runs.active().map(({ run }) => runs.stop(run.runId, "agentStops")),
    tasks.stopAll("agentStops", settings.stopGraceSeconds),
  ]);
  const left = await retry(clock, signal, () => engine.list(hostLabels(settings.host)));
  await Promise.allSettled(
    left.map(async ({ id }) => {
      await engine.stop(id, settings.stopGraceSeconds);
      await engine.remove(id);
    }),
  );
}

function registrationOf(settings: HostSettings, engine: Engine): RegisterRequest {
  const { node, labels, capacity, agentVersion, zoneData } = settings;
  const { kind, version } = engine;
  const { folders, networks, users } = settings.offers;
  const offers = {
    folders: Array.from(folders, ([name, { writable = false }]) => ({ name, writable })),
    networks: [...networks.keys()],
    ...(users.size > 0 && { users: [...users.keys()] }),
  };
  return {
    node,
    agentId: settings.agentId,
    labels: { ...labels },
    capacity,
    engine: { kind, version },
    agentVersion,
    zoneData,
    protocol: AGENT_PROTOCOL,
    volumesFolder: settings.volumesFolder,
    ...(folders.size + networks.size + users.size > 0 && { offers }),
  };
}
