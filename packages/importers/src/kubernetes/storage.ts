import type { JobTemplate } from "@mesh/declaration";
import { isPathWithin } from "@mesh/input";
import type { HostMount } from "../model/entry.ts";
import { plainName } from "../model/names.ts";
import { normalizePath } from "../model/paths.ts";
import { quoteWord } from "../shell/words.ts";
import { missing, type Subject } from "./bundle.ts";
import { type FieldReader, leaveOutAt } from "./field-reader.ts";

type Secret = NonNullable<JobTemplate["secrets"]>[number];
type Claim = NonNullable<JobTemplate["volumeClaims"]>[number];

/** What takes the place of a container's volumes. */
export interface Storage {
  readonly secrets: Secret[];
  readonly volumeClaims: Claim[];
  readonly mounts: HostMount[];
  readonly preparation: string[];
  /** Whether it has a host folder, or needs one. */
  usesHostFiles: boolean;
}

interface Volume {
  readonly kind: "claim" | "host" | "device" | "temporary" | "other";
  /** Its name for `--volume`, which means the same data in every object of a namespace. */
  readonly id: string;
  readonly readOnly: boolean;
  /** The files of a volume that has only secrets. Called only if they are used. */
  readonly secrets?: (() => readonly Secret[]) | undefined;
}

/** The folder in which a Job finds its secrets here. */
const SECRETS = /^(?:\/var)?\/run\/secrets$/;

/** One key of a secret as a file, without what it has anyway. */
export function secretOf(name: string, key = "value", file = name): Secret {
  return { name, ...(key === "value" ? {} : { key }), ...(file === name ? {} : { file }) };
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

/** Gives each mount of a container the data that it had, or leaves the object out. */
export function storageOf(
  pod: FieldReader,
  container: FieldReader,
  subject: Subject,
  canOverlap: boolean,
): Storage {
  const { draft, volumes: given = {} } = subject;
  const volumes = new Map(
    pod.maps("volumes").map((one) => {
      const name = one.text("name") ?? "";
      return [name, volumeOf(one, `${subject.name}/${name}`, subject)];
    }),
  );
  const storage: Storage = {
    secrets: [],
    volumeClaims: [],
    mounts: [],
    preparation: [],
    usesHostFiles: false,
  };
  const mounts = container.maps("volumeMounts").map((mount) => {
    const name = mount.text("name") ?? "";
    mount.skipIf("mountPropagation", "None");
    const volume: Volume = volumes.get(name) ?? { kind: "other", id: name, readOnly: false };
    return {
      ...volume,
      path: mount.path,
      source: Object.hasOwn(given, volume.id)
        ? given[volume.id]
        : volume.kind === "host"
          ? volume.id
          : undefined,
      target: normalizePath(mount.text("mountPath") ?? ""),
      subPath: mount.text("subPath") ?? "",
      readOnly: mount.flag("readOnly") || volume.readOnly,
    };
  });
  const isSecrets = ({ secrets, target, subPath }: (typeof mounts)[number]) =>
    secrets !== undefined && SECRETS.test(target) && subPath === "";
  // A claim belongs to an unprivileged user, and the host's files usually do not.
  const canClaim = mounts.every(
    (one) => one.kind === "temporary" || one.source === "empty" || isSecrets(one),
  );
  for (const mount of mounts) {
    const { kind, id, path, source, target, subPath, readOnly, secrets } = mount;
    const refuse = (message: string, help: string): void => {
      const options = [`--volume ${id}=<path>`];
      const before = draft.faults.length;
      leaveOutAt(draft, path, {
        code: "kubernetes.volume",
        message,
        help,
        options,
        accept: target,
      });
      storage.usesHostFiles ||= draft.faults.length > before;
    };
    // Emptying the folder would also delete what is mounted in it.
    const hasInner = mounts.some((one) => one !== mount && isPathWithin(one.target, target));
    const claim = { claim: plainName(`${id} ${subPath}`), target, ...(readOnly && { readOnly }) };
    if (source === "empty") {
      storage.volumeClaims.push({
        ...claim,
        claim: subPath || kind !== "claim" ? claim.claim : id,
      });
    } else if (source !== undefined) {
      storage.mounts.push({ path: normalizePath(`${source}/${subPath}`), target, readOnly });
      storage.usesHostFiles = true;
    } else if (isSecrets(mount)) {
      storage.secrets.push(...(secrets?.() ?? []));
    } else if (kind === "device") {
      const message = `${id} is a socket or a device, to which a Job has no access`;
      leaveOutAt(draft, path, { code: "kubernetes.volume", message, accept: target });
    } else if (kind !== "temporary") {
      const copy = "copy its files to a folder of the node, and name that";
      const fresh = kind === "claim" ? `use --volume ${id}=empty for a new claim, or ` : "";
      refuse(`the data of ${id}, at ${target}, is in the cluster`, fresh + copy);
    } else if (/^\/(?:(?:var\/)?tmp|dev\/shm)(?:\/|$)/.test(target)) {
      if (/(?:tmp|shm)\/./.test(target)) storage.preparation.push(`mkdir -p ${quoteWord(target)}`);
    } else if (canClaim && !canOverlap && !hasInner) {
      const folder = quoteWord(target);
      storage.volumeClaims.push(claim);
      storage.preparation.push(`rm -rf ${folder}/* ${folder}/.[!.]* ${folder}/..?*`);
      draft.notes.push(`the emptyDir at ${target} is a claim, which each attempt empties first`);
    } else {
      const forbid =
        canClaim && !hasInner
          ? "set concurrencyPolicy: Forbid, so that a claim can replace it, or "
          : "";
      const help = `${forbid}name a folder of the node, which keeps its files between runs`;
      refuse(`a run has no empty folder of its own at ${target}, as an emptyDir gives it`, help);
    }
  }
  return storage;
}

/** A volume is read once, since several mounts can use it. Only a mount can make it matter. */
function volumeOf(volume: FieldReader, ownId: string, subject: Subject): Volume {
  const [type = "emptyDir"] = volume.keys();
  const source = volume.map(type);
  if (type === "persistentVolumeClaim") {
    const id = source.text("claimName") ?? "";
    return { kind: "claim", id, readOnly: source.flag("readOnly") === true };
  }
  if (type === "hostPath") {
    const kind = /Socket|Device/.test(source.text("type") ?? "") ? "device" : "host";
    return { kind, id: source.text("path") ?? "", readOnly: false };
  }
  if (type === "emptyDir") {
    source.skip("medium", "sizeLimit");
    return { kind: "temporary", id: ownId, readOnly: false };
  }
  const projected = source.maps("sources");
  const parts = type === "secret" ? [source] : projected.map((one) => one.map("secret"));
  const isSecret = parts.length > 0 && parts.every((one) => !one.isEmpty());
  const readers = isSecret ? parts.map((one) => readSecret(one, subject)) : [];
  const name = type === "configMap" ? source.text("name") : type === "secret" && readers[0]?.name;
  // The user supplies the files, so their sources no longer matter.
  for (const reader of [source, ...projected, ...parts]) if (!isSecret) reader.skipAll();
  source.skip("defaultMode");
  return {
    kind: "other",
    id: name ? `${type.toLowerCase()}/${name}` : ownId,
    readOnly: /^(?:configMap|secret|projected|downwardAPI)$/.test(type),
    secrets: isSecret ? () => readers.flatMap(({ files }) => files()) : undefined,
  };
}

/** The files of a secret: its listed keys, or all of them. */
function readSecret(secret: FieldReader, { draft, find, namespace }: Subject) {
  const name = secret.text("secretName") ?? secret.text("name") ?? "";
  secret.skip("optional");
  const items = secret.maps("items").map((item) => {
    item.skip("mode");
    return secretOf(name, item.text("key"), item.text("path"));
  });
  const files = (): readonly Secret[] => {
    if (items.length > 0) return items;
    const data = find("Secret", name);
    const obstacle = { code: "kubernetes.secret", ...missing("Secret", name, namespace) };
    if (data === undefined) leaveOutAt(draft, secret.path, obstacle);
    return [...(data?.keys() ?? [])].map((key) => secretOf(name, key, key));
  };
  return { name, files };
}
