import type { JobTemplate } from "@mesh/declaration";
import type { FieldReader } from "./field-reader.ts";
import { normalizeMountPath } from "./mounts.ts";
import type { Reporter } from "./reporter.ts";

type Secret = NonNullable<JobTemplate["secrets"]>[number];
type Claim = NonNullable<JobTemplate["volumeClaims"]>[number];

/** The folder in which a Job finds its secrets here. */
const SECRETS = "/run/secrets";

/** One key of a secret as a file, without what it has anyway. */
export function secretOf(name: string, key = "value", file = name): Secret {
  return { name, ...(key === "value" ? {} : { key }), ...(file === name ? {} : { file }) };
}

/** The same file once. Another value for it gets a name of its own. */
export function withOwnFiles(secrets: readonly Secret[]): readonly Secret[] {
  const files = new Map<string, Secret>();
  for (const secret of secrets) {
    const { name, key, file = name } = secret;
    const isKnown = (at: string) => {
      const found = files.get(at);
      return found !== undefined && (found.name !== name || found.key !== key);
    };
    let own = file;
    for (let count = 2; isKnown(own); count += 1) own = `${file}-${count}`;
    files.set(own, secretOf(name, key, own));
  }
  return [...files.values()];
}

/** The files and then the variables, with one item for a key that is both. */
export function withVariables(
  files: readonly Secret[],
  variables: readonly Secret[],
): readonly Secret[] {
  const all = [...files];
  for (const variable of variables) {
    const { name, key } = variable;
    const at = all.findIndex((one) => one.name === name && one.key === key && !one.env);
    if (at === -1) all.push(variable);
    else all[at] = { ...variable, file: all[at]?.file ?? name };
  }
  return all;
}

/** The secrets and volume claims that a container mounts. Other volumes have no equal here. */
export function storageOf(
  reporter: Reporter,
  pod: FieldReader,
  container: FieldReader,
): { readonly secrets: readonly Secret[]; readonly volumeClaims: readonly Claim[] } {
  const volumes = new Map(
    pod.maps("volumes").map((one) => [one.text("name") ?? "", volumeOf(one)]),
  );
  const secrets: Secret[] = [];
  const volumeClaims: Claim[] = [];
  for (const mount of container.maps("volumeMounts")) {
    const target = normalizeMountPath(mount.text("mountPath") ?? "");
    const name = mount.text("name") ?? "";
    const volume = volumes.get(name);
    const readOnly = mount.flag("readOnly") || volume?.readOnly;
    const { claim, found = [] } = volume ?? {};
    secrets.push(...found);
    if (claim !== undefined) {
      volumeClaims.push({ claim, target, ...(readOnly ? { readOnly } : {}) });
      reporter.warn("kubernetes.claim", mount.path, {
        message: `the volume claim ${claim} is a new and empty folder here`,
        help: "copy the Job's data into it, on the node that runs it first",
      });
    } else if (found.length > 0) {
      const names = found.map(({ name, file = name }) => file).join(", ");
      const moved = target === SECRETS ? "" : `, not in ${target}`;
      const isWhole = found.some(({ key }) => key === undefined);
      const each = isWhole ? "list each key that the Job reads, as {name, key, file}, and " : "";
      reporter.warn("kubernetes.secret", mount.path, {
        message: `secrets are files in ${SECRETS} here${moved}: ${names}`,
        help: `${each}set them with mesh secret set before the Job starts`,
      });
    } else if (volume?.hostPath?.startsWith("/")) {
      const path = normalizeMountPath(`${volume.hostPath}/${mount.text("subPath") ?? ""}`);
      reporter.hostPath(mount.path, { path, type: volume.type, target, readOnly: !!readOnly });
    } else {
      reporter.warn("kubernetes.volume", mount.path, {
        message: `nothing is mounted at ${target} here: the volume ${name} is left out`,
        help: "put its files into the image, or use a volume claim; for an emptyDir, use /tmp",
      });
    }
  }
  return { secrets, volumeClaims };
}

interface Volume {
  readonly claim: string | undefined;
  readonly readOnly: boolean;
  readonly found: readonly Secret[];
  readonly hostPath: string | undefined;
  readonly type: string;
}

/** A volume is read once, since several mounts can use it. */
function volumeOf(volume: FieldReader): Volume {
  const source = volume.map("persistentVolumeClaim");
  const host = volume.map("hostPath");
  return {
    hostPath: host.text("path"),
    type: host.text("type") ?? "",
    claim: source.text("claimName"),
    readOnly: source.flag("readOnly") === true,
    found: secretsOf(volume),
  };
}

/** The secrets of a volume: one as a whole, or some with their keys. */
function secretsOf(volume: FieldReader): readonly Secret[] {
  const whole = volume.map("secret");
  const sources = volume
    .map("projected")
    .maps("sources")
    .map((source) => source.map("secret"));
  return [...(whole.isEmpty() ? [] : [whole]), ...sources].flatMap((secret) => {
    const name = secret.text("secretName") ?? secret.text("name");
    secret.skipIf("defaultMode", 0o644);
    secret.skipIf("optional", false);
    const items = secret.maps("items").map((item) => {
      return { key: item.text("key"), file: item.text("path")?.replaceAll("/", "-") };
    });
    if (name === undefined) return [];
    if (items.length === 0) return [secretOf(name)];
    return items.map(({ key, file }) => secretOf(name, key, file));
  });
}
