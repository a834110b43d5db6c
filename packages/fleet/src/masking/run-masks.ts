import type { Report } from "@mesh/protocol";
import { keyText, type StoredJob } from "@mesh/scheduler/control-plane";
import type { Fleet } from "../model/fleet.ts";
import { parseTaskId } from "../model/job-ids.ts";
import { STEP_NAMESPACE, secretsOfWork } from "../model/secret-references.ts";
import { findNode } from "../nodes/registry.ts";
import { secretsEverNamed } from "../nodes/step-secrets.ts";
import { readValues } from "../resources/former-secrets.ts";
import { loadJobs, stateOf } from "../resources/job-lookup.ts";
import { type SecretMask, secretMask } from "./secret-mask.ts";

/** The mask of each of these tasks and steps' runs that has something to hide. */
export async function masksOf(
  fleet: Fleet,
  runs: readonly string[],
): Promise<ReadonlyMap<string, SecretMask>> {
  const masks = new Map<string, SecretMask>();
  if (runs.length === 0) return masks;
  const jobs = await loadJobs(
    fleet,
    runs.map((run) => parseTaskId(run).job),
  );
  for (const run of runs) {
    const job = jobs.get(keyText(parseTaskId(run).job));
    const isReadable = job !== undefined && stateOf(job) !== undefined;
    const mask = secretMask(await (isReadable ? jobValues(fleet, job) : otherValues(fleet, run)));
    if (mask !== undefined) masks.set(run, mask);
  }
  return masks;
}

function jobValues(fleet: Fleet, job: StoredJob): Promise<readonly string[]> {
  return readValues(fleet, job.namespace, { only: secretsOfWork(job.spec), since: job.createdAt });
}

/**
 * The id of a step's run starts with its node and its module, and that of a task with its
 * namespace. Output outlives a Job and a node, and then hides every secret that it could have had.
 */
async function otherValues(fleet: Fleet, run: string): Promise<readonly string[]> {
  const { database } = fleet;
  const [owner = "", module = ""] = run.split(".");
  const namespaces = `select name from ${database.table("namespaces")} where name = $1`;
  const isNamespace = (await database.exec(namespaces, [owner])).length > 0;
  const node = await findNode(fleet, owner);
  if (isNamespace) {
    const ofSteps = node === undefined ? [] : await readValues(fleet, STEP_NAMESPACE);
    return [...(await readValues(fleet, owner)), ...ofSteps];
  }
  // A held node runs modules that the server does not know.
  if (node === undefined || node.hold !== undefined) return readValues(fleet, STEP_NAMESPACE);
  const only = await secretsEverNamed(fleet, node, module);
  return readValues(fleet, STEP_NAMESPACE, { only });
}

/**
 * The reports without secrets in their messages, and in the last lines of steps, which events and
 * many views repeat. A task's last lines stay exact, because they can serve as its output.
 */
export async function maskReports(
  fleet: Fleet,
  reports: readonly Report[],
): Promise<readonly Report[]> {
  type Texts = Partial<Record<"runId" | "message" | "output", string | undefined>>;
  const textsOf = (report: Report): Texts =>
    report.kind === "task" ? { ...report.report, runId: report.taskId } : (report.record as Texts);
  const withText = reports.map(textsOf).filter(({ message, output }) => message || output);
  const masks = await masksOf(
    fleet,
    withText.flatMap(({ runId }) => runId ?? []),
  );
  return reports.map((report) => {
    const { runId = "", message, output } = textsOf(report);
    const mask = masks.get(runId);
    if (mask === undefined) return report;
    const hidden = {
      ...(message && { message: mask.message(message) }),
      ...(output && { output: mask.text(output) }),
    };
    return report.kind === "task"
      ? { ...report, report: { ...report.report, ...hidden } }
      : ({ ...report, record: { ...report.record, ...hidden } } as Report);
  });
}
