import { isPathWithin } from "@mesh/input";
import { finish } from "../finish/entries.ts";
import { createDraft, type Draft, namespaceOption } from "../model/draft.ts";
import type { Entry, ImportOptions } from "../model/entry.ts";
import { type Bundle, readBundle } from "./bundle.ts";
import { readCronJob } from "./cron-job.ts";
import { type FieldReader, leaveOutAt, readFields } from "./field-reader.ts";
import { workOf } from "./job.ts";

interface KubernetesOptions extends ImportOptions {
  /** The only namespace whose objects are imported, with those that name none. */
  readonly namespace?: string | undefined;
}

/** The CronJobs and Jobs among the objects of a file, or of lists in it. */
export function importKubernetes(
  documents: readonly unknown[],
  options: KubernetesOptions = {},
): readonly Entry[] {
  const bundle = readBundle({ kind: "List", items: documents.filter((one) => one !== null) });
  const owners = new Map<string, string | undefined>();
  const drafts = bundle.objects.map((value) => {
    const draft = readObject(readFields(value, []), bundle, options);
    if (draft.work !== undefined) checkNames(draft, owners, options);
    return draft;
  });
  return finish(drafts, options);
}

function readObject(object: FieldReader, bundle: Bundle, options: KubernetesOptions): Draft {
  const kind = object.text("kind") ?? "document without a kind";
  const metadata = object.map("metadata");
  const given = metadata.text("name") ?? metadata.text("generateName")?.replace(/-$/, "") ?? "";
  const namespace = metadata.text("namespace") ?? options.namespace;
  const draft = createDraft({ place: `${kind}/${given}`, code: "kubernetes.no-equal" }, options);
  draft.namespace = namespace;
  const owner = metadata.maps("ownerReferences").find((one) => one.text("kind") === "CronJob");
  const cronJob = owner?.text("name") ?? "";
  // A misspelled CronJob, or another scheduler's kind of job, stays an error.
  if (/^\w+$/.test(kind) && !/cron|job/i.test(kind)) {
    if (!/^(?:ConfigMap|Secret)$/.test(kind))
      draft.notes.push("only CronJobs and Jobs are imported");
  } else if (namespace !== (options.namespace ?? namespace)) {
    draft.notes.push(`it is in the namespace ${namespace}, not in ${options.namespace}`);
  } else if (kind !== "CronJob" && kind !== "Job") {
    const help = "only a CronJob and a Job can be imported";
    draft.leaveOut({ message: `a ${kind} cannot be imported`, help });
  } else if (owner !== undefined && bundle.has("CronJob", cronJob)) {
    draft.notes.push(`it is a run of the CronJob ${cronJob}`);
  } else if (owner !== undefined) {
    const help = `import the CronJob ${cronJob}, which makes its own Jobs`;
    draft.leaveOut({ message: "this Job was made by a CronJob", help });
  } else if (kind === "Job" && hasStarted(object.map("status"))) {
    leaveOutAt(draft, ["status"], {
      code: "kubernetes.ended",
      message: "the Job has already run there, or is running, and would run again here",
      help: "to repeat it, remove its status",
    });
  } else {
    const name = bundle.nameFor(kind, given);
    if (name !== given) draft.notes.push(`it is named ${name}: its name is too long, or has dots`);
    const subject = { ...options, draft, name, namespace, find: bundle.dataIn(namespace) };
    if (kind === "CronJob") {
      readCronJob(object.map("spec"), subject, bundle);
    } else {
      draft.heads = [{ kind, name }];
      draft.work = workOf(object.map("spec"), subject, false);
    }
    object.skip("apiVersion", "status");
    metadata.skip("labels", "annotations", "uid", "resourceVersion", "generation", "selfLink");
    metadata.skip("creationTimestamp", "managedFields", "finalizers", "generateName");
    object.checkRest(draft);
    addSteps(draft);
  }
  return draft;
}

function hasStarted(status: FieldReader): boolean {
  const conditions = status.maps("conditions");
  const has =
    ["active", "succeeded", "failed"].some((field) => status.number(field)) ||
    ["startTime", "completionTime"].some((field) => status.text(field)) ||
    conditions.some((one) => one.text("type") !== "Suspended" && one.flag("status"));
  for (const reader of [status, ...conditions]) reader.skipAll();
  return has;
}

function addSteps(draft: Draft): void {
  const { steps, work, namespace } = draft;
  const option = namespaceOption(draft);
  if (option) steps.push(`it was in the namespace ${namespace}: apply it with${option}`);
  for (const { name, key = "value" } of work?.template.secrets ?? [])
    steps.push(`set its secret: mesh secret set ${name} ${key}${option}`);
}

/** Manifests have no namespace, so two objects must not mean different things by one name. */
function checkNames(
  draft: Draft,
  owners: Map<string, string | undefined>,
  { volumes = {} }: ImportOptions,
): void {
  const { namespace } = draft;
  const { secrets = [], volumeClaims = [] } = draft.work?.template ?? {};
  const shared = [
    ...secrets.map(({ name }) => `the secret ${name}`),
    ...(draft.work?.mounts ?? []).flatMap(({ path }) =>
      Object.values(volumes).some((one) => isPathWithin(path, one)) ? `the volume at ${path}` : [],
    ),
    ...volumeClaims.map(({ claim }) => `the claim ${claim}`),
  ];
  const isOthers = (name: string) =>
    (owners.get(name) ?? namespace) !== (namespace ?? owners.get(name));
  const taken = owners.has(draft.place) ? "its name" : shared.find(isOthers);
  if (taken === undefined) {
    for (const name of [draft.place, ...shared]) owners.set(name, namespace);
    return;
  }
  const isElsewhere = namespace !== undefined && owners.get(draft.place) !== namespace;
  draft.leaveOut({
    code: "import.same-name",
    message: `another object in the file also has ${taken}`,
    help: isElsewhere ? `import each namespace by itself, as with -n ${namespace}` : "rename one",
  });
}
