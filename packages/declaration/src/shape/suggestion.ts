import { foldWord } from "@mesh/input";

const NOT_KUBERNETES =
  "this is not a Kubernetes object: write its fields here, without metadata and spec";
const ONE_TASK = "a Job runs one task at a time: write several Jobs";

/** The help for keys of other systems that have no matching field here. */
const ADVICE: Readonly<Record<string, string>> = {
  apiversion: NOT_KUBERNETES,
  metadata: NOT_KUBERNETES,
  spec: NOT_KUBERNETES,
  restartpolicy: "a Job is retried by backoffLimit; a service restarts automatically",
  namespace: "remove it: the namespace is given when the file is applied",
  parallelism: ONE_TASK,
  completions: ONE_TASK,
  requests: "write the requested cpu and memory directly under resources",
  enabled: "write suspended: true to stop a schedule",
};

/** Container options of Docker and similar systems that only the host decides, not a manifest. */
const BOUND_OPTIONS: ReadonlySet<string> = new Set(
  (
    "privileged network pid ipc uts userns cgroupns devices gpus cap_add cap_drop security_opt " +
    "user group_add runtime sysctls ulimits volumes_from entrypoint env_file pull engine_args " +
    "labels hooks pre-start post-start pre-remove on-schedule restart extra_hosts dns tmpfs " +
    "ports cgroupns_mode podman_args"
  ).split(" "),
);

const FOLDED_BOUND_OPTIONS: ReadonlySet<string> = new Set([...BOUND_OPTIONS].map(foldWord));

/**
 * Resource types that a module must not declare, because they would give it control of the host.
 */
const BOUND_SHAPES: ReadonlySet<string> = new Set(
  "command exec run timer unit package user symlink mount device socket".split(" "),
);

/** Whether a key is an option that only the host decides, in any spelling: `cap-add`, `capAdd`. */
export function isBoundOption(key: string): boolean {
  return FOLDED_BOUND_OPTIONS.has(foldWord(key));
}

export function isBoundShape(type: string): boolean {
  return BOUND_SHAPES.has(type);
}

/** The help for an unknown key that has no matching field, `undefined` if there is none. */
export function adviceFor(word: string): string | undefined {
  const folded = foldWord(word);
  return Object.hasOwn(ADVICE, folded) ? ADVICE[folded] : undefined;
}
