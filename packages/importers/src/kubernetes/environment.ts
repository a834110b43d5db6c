import type { JobTemplate } from "@mesh/declaration";
import { isSecretVariable } from "@mesh/input";
import { type Draft, variableReference } from "../model/draft.ts";
import { missing, type Subject } from "./bundle.ts";
import { type FieldReader, leaveOutAt } from "./field-reader.ts";
import { secretOf } from "./storage.ts";

type Secret = NonNullable<JobTemplate["secrets"]>[number];
/** A variable has a value, or is a key of a secret. */
type Variable = readonly [name: string, source: string | Secret];

interface Variables {
  readonly environment: Readonly<Record<string, string>>;
  readonly secrets: readonly Secret[];
  /** Replaces `$$` and `$(NAME)` as Kubernetes does. A secret is replaced when the Job runs. */
  expand(text: string): string;
}

/** The limit of Linux for one variable. It also bounds an expansion that doubles a value. */
const MAX_VALUE = 131_072;

const CODE = "kubernetes.environment";

/** What the export adds in place of the variables that a Mesh host sets. */
const EXPORTED = /^MESH_(RUN_ID|TASK_ID|NAMESPACE|NAME|SECRETS|MODULE|ATTEMPT)$/;

/** The variables of a container, from all of their sources. */
export function variablesOf(
  container: FieldReader,
  subject: Subject,
  isExported: boolean,
): Variables {
  const { draft } = subject;
  const sources = new Map(container.maps("envFrom").flatMap((one) => readAll(one, subject)));
  const expand = (text: string): string =>
    text.replace(/\$\$|\$\(([^)]*)\)/g, (found, name: string | undefined) => {
      if (name === undefined) return "$";
      const source = sources.get(name);
      if (source === undefined) return found;
      const isKnown = typeof source === "string" && !isSecretVariable(name, source);
      return isKnown ? source : variableReference(name);
    });
  for (const variable of container.maps("env")) {
    const name = variable.text("name") ?? "";
    const literal = variable.text("value") ?? "";
    const from = variable.map("valueFrom");
    if (isExported && (EXPORTED.test(name) || `${name}=${literal}` === "HOME=/tmp")) {
      from.skipAll();
      continue;
    }
    const source = from.isEmpty() ? expand(literal) : readSource(name, from, subject);
    sources.delete(name);
    if (typeof source === "string" && source.length > MAX_VALUE) {
      const message = `${name} has over ${MAX_VALUE} characters, which no process can be given`;
      leaveOutAt(draft, variable.path, { code: CODE, message, help: "put it into a file" });
    } else if (source !== undefined) {
      sources.set(name, source);
    }
  }
  const environment: [string, string][] = [];
  const secrets: Secret[] = [];
  for (const [name, source] of sources) {
    if (!isAllowed(name, container, draft)) continue;
    if (typeof source === "string") environment.push([name, source]);
    else secrets.push({ ...source, env: name });
  }
  return { environment: Object.fromEntries(environment), secrets, expand };
}

function isAllowed(name: string, container: FieldReader, draft: Draft): boolean {
  if (/^(?!MESH_)[A-Za-z_]\w*$/.test(name)) return true;
  leaveOutAt(draft, container.path, {
    code: CODE,
    message: `a variable cannot have the name ${name} here`,
    help: "use letters, digits and underscores, without the prefix MESH_",
    accept: name,
  });
  return false;
}

/** The variable that has the meaning of a pod's field. */
const POD_FIELDS: readonly (readonly [RegExp, string])[] = [
  [/^metadata\.(?:name|uid)$/, "MESH_TASK_ID"],
  [/^metadata\.labels\[.*job-name'\]$/, "MESH_NAME"],
  [/^metadata\.labels\[.*controller-uid'\]$/, "MESH_RUN_ID"],
];

/** The source of a variable with `valueFrom`. `--env` supplies what only the cluster knows. */
function readSource(name: string, from: FieldReader, subject: Subject): Variable[1] | undefined {
  const { draft, find, namespace, variables = {} } = subject;
  const [secret, config] = ["secretKeyRef", "configMapKeyRef"].map((field) => {
    const reference = from.map(field);
    const [object, key = "value"] = [reference.text("name"), reference.text("key")];
    const isOptional = reference.flag("optional");
    return object === undefined ? undefined : { object, key, isOptional };
  });
  const fieldRef = from.map("fieldRef");
  const field = fieldRef.text("fieldPath") ?? "";
  fieldRef.skip("apiVersion");
  from.skip("resourceFieldRef", "fileKeyRef");
  if (secret !== undefined) {
    const isAbsent = secret.isOptional && find("Secret", secret.object)?.has(secret.key) === false;
    return isAbsent ? undefined : secretOf(secret.object, secret.key);
  }
  const data = config && find("ConfigMap", config.object);
  const own = POD_FIELDS.find(([pattern]) => pattern.test(field))?.[1];
  const value =
    (Object.hasOwn(variables, name) ? variables[name] : undefined) ??
    (config && data?.get(config.key)) ??
    (field === "metadata.namespace" ? namespace : own && variableReference(own));
  if (value !== undefined || (config?.isOptional && data !== undefined)) return value;
  const origin = config ? `the ConfigMap ${config.object}` : "the cluster";
  leaveOutAt(draft, from.path, {
    code: CODE,
    message: `${name} has its value from ${origin}`,
    help: config ? "import that ConfigMap too, or give the value" : "give its value",
    options: [`--env ${name}=<value>`],
    ...(config?.isOptional && { accept: name }),
  });
  return undefined;
}

/** The variables of one `envFrom` source. */
function readAll(source: FieldReader, { draft, find, namespace }: Subject): readonly Variable[] {
  const prefix = source.text("prefix") ?? "";
  const [config = "", secret] = ["configMapRef", "secretRef"].map((field) => {
    const reference = source.map(field);
    reference.skip("optional");
    return reference.text("name");
  });
  const [kind, name] =
    secret === undefined ? (["ConfigMap", config] as const) : (["Secret", secret] as const);
  const data = find(kind, name);
  if (data === undefined)
    leaveOutAt(draft, source.path, { code: CODE, ...missing(kind, name, namespace) });
  return [...(data ?? [])].map(([key, value]) => [
    prefix + key,
    secret ? secretOf(name, key) : value,
  ]);
}
