import type { EngineErrorCode } from "../errors.ts";

// Whose fault a failed create or start is. The status of a start does not tell: Docker returns 400
// both for a missing command and for a missing runtime, and 500 for a bad mount. A message can
// quote the Job, so every pattern blames the Job: no text in it can shift the blame to the node.

/** The messages of Docker, Podman, runc and crun about what a container was given. */
const OWN_FAULTS: Readonly<Record<string, RegExp>> = {
  image: /no such image|image not known|invalid reference|max depth exceeded|invalid signal/i,
  command: /(process|init|caused):? "?exec[: ]|no command (specified|or entrypoint)/i,
  crunCommand: /executable file `|open executable|attempted to invoke a command/,
  environment: /environment variable|argument list too long|setenv/,
  workingDirectory: /chdir to|cannot mkdir|workdir|working directory/i,
  user: /unable to find (user|group)|uids and gids must|unable to setup user/,
  mounts: /mounting \\?"\/|mount `\/|invalid mount|mount source path|duplicate mount|statfs \//i,
  limits: /memory limit|OOM-killed|cpu\.(max|cfs_quota_us)"?: invalid argument/i,
};

/** `neverStarted` if the container's own settings are at fault, and otherwise `refused`. */
export function failureCodeOf(failure: {
  readonly call: "create" | "start";
  readonly status: number;
  readonly message: string;
}): EngineErrorCode {
  const { call, status, message } = failure;
  // A start returns 404 for a network that does not exist.
  const isInvalid = call === "create" ? status < 500 : status === 404;
  const isOwn = isInvalid || Object.values(OWN_FAULTS).some((fault) => fault.test(message));
  return isOwn ? "neverStarted" : "refused";
}
