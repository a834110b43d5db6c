import { isStoreError } from "@mesh/scheduler";
import { Counter, collectDefaultMetrics, Gauge, Histogram, Registry } from "@prometheus-io/client";
import type { Fleet, Metrics } from "../model/fleet.ts";
import { demandOf } from "../model/job-spec.ts";
import { listProblems } from "../problems/list.ts";
import { failingReceivers } from "../problems/undelivered.ts";
import { listNamespaces } from "../resources/namespaces.ts";

export const METRICS_TYPE = Registry.PROMETHEUS_CONTENT_TYPE;

/** The outcomes of runs, as event types name them. */
const OUTCOMES = ["succeeded", "failed", "cancelled", "skipped", "superseded", "expired"];
const OUTCOME = new RegExp(`^(?:job|run)\\.(${OUTCOMES.join("|")})$`);

export function createMetrics(): Metrics {
  const registry = new Registry();
  const counters = createCounters(registry);
  const gauges = createGauges(registry);
  const recordError = (error: unknown): void => {
    if (isStoreError(error)) counters.databaseErrors.inc();
  };
  const scrape: Metrics["read"] = async (fleet, { version, zoneData }) => {
    for (const gauge of Object.values(gauges)) gauge.reset();
    gauges.info.set({ version, zone_data: zoneData }, 1);
    const { problems, lastWriteAt = 0 } = await fleet.health.read();
    gauges.problems.set(problems.length);
    // A database that takes no writes could let this wait for too long.
    if (fleet.scheduler.now() - lastWriteAt < FRESH_MS) {
      const namespaces = await readWork(fleet, gauges).catch(recordError);
      // Prometheus sees the first increment only if the series was exported as zero before.
      for (const namespace of namespaces ?? []) {
        for (const outcome of OUTCOMES) counters.runs.inc({ namespace, outcome }, 0);
      }
    }
    return `${await registry.metrics()}\n${await processRegistry().metrics()}`;
  };
  let scraping: Promise<string> | undefined;
  return {
    recordEvent({ type, at, subject, data }) {
      const { namespace = "" } = subject;
      const [, outcome] = OUTCOME.exec(type) ?? [];
      const { count, firstAt } = (data ?? {}) as { count?: number; firstAt?: number };
      if (outcome !== undefined) counters.runs.inc({ namespace, outcome }, count ?? 1);
      if (type === "run.created" && at !== undefined && firstAt !== undefined) {
        counters.late.observe(Math.max(0, at - firstAt) / 1000);
      }
    },
    recordPass(controller, seconds, error) {
      counters.passes.observe({ controller }, seconds);
      if (error === undefined) return;
      counters.failures.inc({ controller });
      recordError(error);
    },
    recordRequest: ({ status, ...labels }) =>
      counters.requests.inc({ ...labels, status: `${status}` }),
    recordError,
    read(fleet, about) {
      // Overlapping scrapes would reset and add to the same gauges.
      scraping ??= scrape(fleet, about).finally(() => {
        scraping = undefined;
      });
      return scraping;
    },
  };
}

const FRESH_MS = 10_000;

/** The process metrics, which all servers in one process share. */
let ofProcess: Registry | undefined;
function processRegistry(): Registry {
  if (ofProcess !== undefined) return ofProcess;
  ofProcess = new Registry();
  // By default, the event loop's utilization would wake an idle server ten times a second.
  collectDefaultMetrics({ register: ofProcess, eventLoopUtilizationTimeout: 5_000 });
  return ofProcess;
}

function createCounters(registry: Registry) {
  const registers = [registry];
  return {
    runs: new Counter({
      name: "mesh_runs_total",
      help: "Finished Jobs and occurrences that did not run, by outcome",
      labelNames: ["namespace", "outcome"],
      registers,
    }),
    late: new Histogram({
      name: "mesh_schedule_late_seconds",
      help: "Delay between an occurrence and the creation of its run",
      buckets: [0.1, 0.5, 1, 2, 5, 10, 30, 60, 300, 3600],
      registers,
    }),
    passes: new Histogram({
      name: "mesh_controller_pass_seconds",
      help: "Duration of controller passes",
      labelNames: ["controller"],
      buckets: [0.001, 0.01, 0.1, 1, 10],
      registers,
    }),
    failures: new Counter({
      name: "mesh_controller_failures_total",
      help: "Failed controller passes",
      labelNames: ["controller"],
      registers,
    }),
    requests: new Counter({
      name: "mesh_http_requests_total",
      help: "HTTP requests served",
      labelNames: ["method", "route", "status"],
      registers,
    }),
    databaseErrors: new Counter({
      name: "mesh_database_errors_total",
      help: "Database errors",
      registers,
    }),
  };
}

function createGauges(registry: Registry) {
  const gauge = (name: string, help: string, ...labelNames: string[]) =>
    new Gauge({ name: `mesh_${name}`, help, labelNames, registers: [registry] });
  return {
    info: gauge("info", "Server and time zone data versions", "version", "zone_data"),
    problems: gauge("health_problems", "Problems reported by GET /v1/health; 0 if healthy"),
    attention: gauge("problems", "Problems listed by mesh status", "kind", "namespace", "name"),
    lastSuccess: gauge(
      "schedule_last_success_timestamp_seconds",
      "When a run of the CronJob last succeeded; 0 if none has",
      "namespace",
      "schedule",
    ),
    jobs: gauge("jobs", "Unfinished Jobs, capped at 10000 per kind", "namespace", "status"),
    oldest: gauge("jobs_waiting_seconds", "Wait time of the oldest waiting Job", "namespace"),
    overdue: gauge("schedules_overdue_seconds", "Delay of the most overdue schedule"),
    nodes: gauge("nodes", "Nodes: ready, lost (or unreachable), unhealthy, or cordoned", "state"),
    capacity: gauge(
      "capacity",
      "Capacity of ready nodes: cpu in cores, memory in bytes",
      "resource",
    ),
    used: gauge("used", "Resources allocated to Jobs: cpu in cores, memory in bytes", "resource"),
    unsent: gauge("notifications_waiting", "Notifications queued for a failing receiver"),
  };
}

type Gauges = ReturnType<typeof createGauges>;

/** Sets the gauges that come from the database. Returns the namespaces. */
async function readWork(fleet: Fleet, gauges: Gauges): Promise<readonly string[]> {
  const { database, scheduler } = fleet;
  const { exec, table } = database;
  const now = scheduler.now();
  const nodes = await exec(
    `select name, is_ready as ready, is_cordoned as cordoned, unhealthy,
      cpu_millicores as cpu, memory_bytes as memory from ${table("nodes")}`,
    [],
  );
  for (const state of ["ready", "lost", "unhealthy", "cordoned"]) gauges.nodes.set({ state }, 0);
  for (const { ready, cordoned, unhealthy, cpu, memory } of nodes) {
    const usable = cordoned ? "cordoned" : "ready";
    const state = ready ? (unhealthy === null ? usable : "unhealthy") : "lost";
    gauges.nodes.inc({ state });
    if (state !== usable) continue;
    gauges.capacity.inc({ resource: "cpu" }, (cpu as number) / 1000);
    gauges.capacity.inc({ resource: "memory" }, memory as number);
  }
  for (const { work, count } of await scheduler.assignments.count(
    nodes.map(({ name }) => name as string),
  )) {
    const { namespace, request } = demandOf(work);
    gauges.jobs.inc({ namespace, status: "running" }, count);
    gauges.used.inc({ resource: "cpu" }, (count * request.cpuMillicores) / 1000);
    gauges.used.inc({ resource: "memory" }, count * request.memoryBytes);
  }
  await readWaiting(fleet, gauges);
  await readProblems(fleet, gauges);
  await readLastSuccesses(fleet, gauges);
  const wakeAt = (await scheduler.monitoring.earliestWakeAt()) ?? now;
  gauges.overdue.set(Math.max(0, now - wakeAt) / 1000);
  // An alerting rule has its own grace period.
  const failing = await failingReceivers(fleet, 0);
  gauges.unsent.set(failing.reduce((sum, { queued }) => sum + queued, 0));
  return listNamespaces(fleet, 1000);
}

async function readProblems(fleet: Fleet, gauges: Gauges): Promise<void> {
  for (const problem of await listProblems(fleet)) {
    const { kind, condition, namespace, schedule, node, module, container } = problem;
    // Job names are unbounded, so Jobs without a schedule share the empty name.
    const name = schedule ?? [node, module, container].filter(Boolean).join("/");
    gauges.attention.inc({ kind: condition ?? kind, namespace, name });
  }
}

async function readLastSuccesses({ database, scheduler }: Fleet, gauges: Gauges): Promise<void> {
  const text = `select schedule_uid as uid, at from ${database.table("last_successes")}
    order by schedule_uid`;
  const times = new Map((await database.exec(text, [])).map(({ uid, at }) => [uid, Number(at)]));
  for (const { uid, namespace, name } of await scheduler.schedules.keys()) {
    gauges.lastSuccess.set({ namespace, schedule: name }, (times.get(uid) ?? 0) / 1000);
  }
}

const MOST_KINDS = 1000;

/** Each kind of work is counted in the index, up to a limit. */
async function readWaiting(fleet: Fleet, gauges: Gauges): Promise<void> {
  const now = fleet.scheduler.now();
  const due = (await fleet.scheduler.assignments.backlog()).filter(({ since }) => since <= now);
  const oldest = new Map<string, number>();
  for (const { work, since } of due) {
    const { namespace } = demandOf(work);
    oldest.set(namespace, Math.min(since, oldest.get(namespace) ?? now));
  }
  for (const [namespace, since] of oldest) gauges.oldest.set({ namespace }, (now - since) / 1000);
  const works = due.slice(0, MOST_KINDS).map(({ work }) => work);
  const counts = await fleet.scheduler.assignments.countDue(works, { until: now, limit: 10_000 });
  for (const { work, count } of counts) {
    const { namespace } = demandOf(work);
    gauges.jobs.inc({ namespace, status: "waiting" }, count);
  }
}
