import { type JobTemplate, safeParseQuantity } from "@mesh/declaration";
import { DEFAULT_REQUESTS } from "@mesh/jobs/internal";
import { DEFAULT_USER, isLatest } from "@mesh/kubernetes";
import { type Draft, userOf, userWithIds, type Work } from "../model/draft.ts";
import { quoteWord } from "../shell/words.ts";
import type { Subject } from "./bundle.ts";
import { variablesOf } from "./environment.ts";
import { type FieldReader, leaveOutAt } from "./field-reader.ts";
import { type Storage, storageOf, withVariables } from "./storage.ts";

/** Fields of a container that matter only to a service, or to kubectl. */
const IRRELEVANT = [
  "name",
  "ports",
  "readinessProbe",
  "resizePolicy",
  "stdin",
  "stdinOnce",
  "tty",
  "terminationMessagePath",
  "terminationMessagePolicy",
];

/** What the container of a pod gives to a Job: its image, command, environment and storage. */
export function containerOf(
  pod: FieldReader,
  subject: Subject,
  { canOverlap, isExported }: { readonly canOverlap: boolean; readonly isExported: boolean },
): Work {
  const { draft } = subject;
  const containers = [...pod.maps("containers"), ...pod.maps("initContainers")];
  const [container] = containers;
  if (container === undefined || containers.length > 1) {
    leaveOutAt(draft, [...pod.path, "containers"], {
      message: `a Job is one container here, and this pod has ${containers.length}`,
      help: "put all of its steps into one image and one command",
    });
    for (const reader of [pod, ...containers]) reader.skipAll();
    return { template: { image: "" } };
  }
  container.skip(...IRRELEVANT);
  const variables = variablesOf(container, subject, isExported);
  const { environment, expand } = variables;
  const imagePullPolicy = container.text("imagePullPolicy") as JobTemplate["imagePullPolicy"];
  const image = container.text("image") ?? "";
  const isDefault = imagePullPolicy === "IfNotPresent" && !isLatest(image);
  // The `command` of Kubernetes is the entrypoint here, and `args` is the command.
  const [entrypoint = [], command = []] = ["command", "args"].map((field) =>
    container.strings(field)?.map(expand),
  );
  checkCluster(
    [...entrypoint, ...command, ...Object.entries(environment).map((one) => one.join("="))],
    container,
    draft,
  );
  const storage = storageOf(pod, container, subject, canOverlap);
  const { volumeClaims, mounts } = storage;
  const secrets = withVariables(storage.secrets, variables.secrets);
  const directory = container.text("workingDir");
  const template = {
    image,
    ...(imagePullPolicy && !isDefault && { imagePullPolicy }),
    ...(entrypoint.length > 0 && { entrypoint }),
    ...(command.length > 0 && { command }),
    environment,
    ...resourcesOf(container),
    ...(secrets.length > 0 && { secrets }),
    ...(volumeClaims.length > 0 && { volumeClaims }),
  };
  const preparation = [
    ...storage.preparation,
    ...(directory ? [`cd ${quoteWord(directory)}`] : []),
  ];
  const named = namedUser(
    [container, pod].map((one) => one.map("securityContext")),
    draft,
  );
  const isDefaultUser = isExported && named?.uid === DEFAULT_USER.uid;
  const user = accountOf(isDefaultUser ? undefined : named, storage, subject);
  return { template, mounts, preparation, user };
}

/** The user of the first security context that names one. */
function namedUser(contexts: readonly FieldReader[], draft: Draft): Work["user"] {
  const first = (field: string) =>
    contexts.map((one) => one.number(field)).find((id) => id !== undefined);
  const [uid, group, fsGroup] = [first("runAsUser"), first("runAsGroup"), first("fsGroup")];
  for (const security of contexts) {
    // These only restrict a container, or allow what its unprivileged user cannot use.
    security.skip("runAsNonRoot", "readOnlyRootFilesystem", "allowPrivilegeEscalation");
    security.skip("fsGroupChangePolicy");
    security.map("seccompProfile").skipIf("type", "RuntimeDefault");
    security.skipIf("privileged", false);
    security.map("capabilities").skip("drop");
  }
  if (uid === undefined && (group ?? fsGroup) !== undefined)
    draft.notes.push(`its group ${group ?? fsGroup} applies only if you give it with --run-as`);
  return uid === undefined ? undefined : userOf(`${uid}:${group ?? fsGroup ?? uid}`);
}

/** The user matters to the host's files, and wherever the source names one. */
function accountOf(named: Work["user"], storage: Storage, subject: Subject): Work["user"] {
  const { draft, runAs } = subject;
  const user = named ?? userWithIds(runAs);
  if (storage.volumeClaims.length > 0 && storage.mounts.length > 0) {
    const message = "it would run as an unprivileged user, the only one who can open a claim";
    draft.leaveOut({ message, help: "give a path for each --volume", accept: "user" });
  } else if (storage.usesHostFiles && user === undefined) {
    draft.leaveOut({
      code: "kubernetes.account",
      message: "it opens its files as the user of its image, which is often root",
      help: "give that user's ids",
      options: ["--run-as <uid:gid>"],
    });
  }
  if (user !== undefined && storage.volumeClaims.length === 0) return user;
  const instead = user
    ? "who owns its claim, not as its runAsUser"
    : "not as root or its image's user";
  draft.notes.push(`it runs as the node's unprivileged user for Jobs, ${instead}`);
  return undefined;
}

/** A host name without a dot, in a URL, after an option or in a variable. */
const SHORT_HOST = new RegExp(
  String.raw`(?:://(?:[^\s/@]{0,200}@)?|\s(?:-h|--host)[\s=]+|HOST\w{0,40}=)` +
    String.raw`(?!localhost)([a-z][a-z\d-]*)(?=[\s:/"']|$)(?![^\s/]{0,200}@)`,
  "g",
);

/** Leaves out work that names what exists only inside a cluster. A short name may exist here. */
function checkCluster(texts: readonly string[], container: FieldReader, draft: Draft): void {
  for (const [, host] of texts.join("\n").matchAll(SHORT_HOST))
    draft.steps.push(`make sure that its nodes can reach ${host}, as its cluster could`);
  const [name] =
    /(?<![\w.-])[\w.-]+\.svc\b(?!\.(?!cluster))|\b\w+_SERVICE_HOST\b/.exec(texts.join("\n")) ?? [];
  if (name === undefined) return;
  leaveOutAt(draft, container.path, {
    message: `it uses ${name}, which only its cluster knows`,
    help: "use an address that the nodes can reach",
    accept: "cluster",
  });
}

/** In Kubernetes an absent request equals the limit, and an absent limit means no limit. */
function resourcesOf(container: FieldReader): Pick<JobTemplate, "resources"> {
  const resources = container.map("resources");
  const given = { limits: resources.map("limits"), requests: resources.map("requests") };
  for (const amounts of Object.values(given)) amounts.skip("ephemeral-storage");
  const requests: { cpu?: string; memory?: string } = {};
  const limits: typeof requests = {};
  for (const kind of ["cpu", "memory"] as const) {
    const limit = amountOf(kind, given.limits);
    const request = amountOf(kind, given.requests) ?? limit;
    const isDefault = request === undefined || (!limit && request === DEFAULT_REQUESTS[kind]);
    if (isDefault) continue;
    requests[kind] = request;
    if (limit !== request) limits[kind] = limit ?? "none";
  }
  if (Object.keys(limits).length > 0) return { resources: { ...requests, limits } };
  return Object.keys(requests).length === 0 ? {} : { resources: requests };
}

function amountOf(kind: "cpu" | "memory", amounts: FieldReader): string | undefined {
  const text = amounts.text(kind) ?? amounts.number(kind)?.toString();
  if (text === undefined || Number.parseFloat(text) === 0) return undefined;
  const read = kind === "cpu" ? safeParseQuantity(text, kind) : safeParseQuantity(text, "memory");
  if (read.ok) return read.value.canonical;
  return read.diagnostics[0]?.code === "quantity.precision" ? roundedUp(kind, text) : text;
}

const DECIMAL_SUFFIXES = ["n", "u", "m", "", "k", "M", "G", "T", "P", "E"];

/** A valid quantity in whole millicores or bytes. Kubernetes also rounds a fraction up. */
function roundedUp(kind: "cpu" | "memory", text: string): string {
  const [, digits, prefix = "", binary] = /^(.*?)([a-zA-Z]??)(i?)$/.exec(text) ?? [];
  const scale = binary
    ? 1024 ** ("KMGTPE".indexOf(prefix) + 1)
    : 1000 ** (DECIMAL_SUFFIXES.indexOf(prefix) - 3);
  const amount = Number(digits) * scale;
  return kind === "cpu" ? `${Math.ceil(amount * 1000)}m` : String(Math.ceil(amount));
}
