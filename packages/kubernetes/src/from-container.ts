import { type JobTemplate, safeParseQuantity } from "@mesh/declaration";
import { DEFAULT_REQUESTS } from "@mesh/jobs/internal";
import { expandVariables } from "./expansion.ts";
import type { FieldReader } from "./field-reader.ts";
import { type FindConfigMap, variablesOf, warnOfSecretsIn } from "./from-environment.ts";
import { storageOf, withOwnFiles, withVariables } from "./from-storage.ts";
import { isLatest } from "./pod.ts";
import type { Reporter } from "./reporter.ts";

/** What the container of a pod gives to a Job: its image, command, environment and storage. */
export function containerOf(
  reporter: Reporter,
  pod: FieldReader,
  find: FindConfigMap,
): JobTemplate {
  const containers = [...pod.maps("containers"), ...pod.maps("initContainers")];
  const [container] = containers;
  if (container === undefined || containers.length > 1) {
    reporter.fail("kubernetes.no-equal", [...pod.path, "containers"], {
      message: `a Job is one container here, and this pod has ${containers.length}`,
      help: "put all of its steps into one image and one command",
    });
    return { image: "" };
  }
  container.skip("name", "terminationMessagePath", "terminationMessagePolicy");
  skipHarmless(pod.map("securityContext"));
  skipHarmless(container.map("securityContext"));
  const variables = variablesOf(reporter, container, find);
  const imagePullPolicy = container.text("imagePullPolicy") as JobTemplate["imagePullPolicy"];
  const image = container.text("image") ?? "";
  const isDefault = imagePullPolicy === "IfNotPresent" && !isLatest(image);
  const { environment } = variables;
  const storage = storageOf(reporter, pod, container);
  const secrets = withVariables(withOwnFiles(storage.secrets), variables.secrets);
  return {
    image,
    ...(imagePullPolicy === undefined || isDefault ? {} : { imagePullPolicy }),
    ...commandOf(reporter, container, variables),
    ...(Object.keys(environment).length === 0 ? {} : { environment }),
    ...resourcesOf(container),
    ...(secrets.length === 0 ? {} : { secrets }),
    ...(storage.volumeClaims.length === 0 ? {} : { volumeClaims: storage.volumeClaims }),
  };
}

/** Every container has these limits here, so a pod that asks for them asks for nothing more. */
function skipHarmless(security: FieldReader): void {
  security.skip("runAsNonRoot");
  security.map("seccompProfile").skipIf("type", "RuntimeDefault");
  security.skipIf("privileged", false);
  security.skipIf("readOnlyRootFilesystem", false);
  security.skipIf("allowPrivilegeEscalation", false);
  security.map("capabilities").skip("drop");
}

/** The `command` of Kubernetes is the entrypoint here, and `args` is the command. */
function commandOf(
  reporter: Reporter,
  container: FieldReader,
  { environment, secrets }: ReturnType<typeof variablesOf>,
): Pick<JobTemplate, "entrypoint" | "command"> {
  const [entrypoint = [], command = []] = ["command", "args"].map((field) => {
    const words = container.strings(field) ?? [];
    warnOfSecretsIn(reporter, [...container.path, field], words, secrets);
    return words.map((word) => expandVariables(word, environment));
  });
  return {
    ...(entrypoint.length === 0 ? {} : { entrypoint }),
    ...(command.length === 0 ? {} : { command }),
  };
}

/** In Kubernetes an absent request equals the limit, and an absent limit means no limit. */
function resourcesOf(container: FieldReader): Pick<JobTemplate, "resources"> {
  const resources = container.map("resources");
  const given = { limits: resources.map("limits"), requests: resources.map("requests") };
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
