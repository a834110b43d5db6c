import type { EngineErrorCode } from "../errors.ts";

// Decides whether the Job or the node caused a failed create or start. The status does not tell:
// Docker returns 400 for a missing command and for a missing runtime, and 500 for a bad mount. A
// message can quote the Job, so every pattern blames the Job: no text can shift the blame from it.

/** The messages of Docker, Podman, runc and crun about what a container was given. */
const JOB_ERRORS = {
  image: /no such image|image not known|invalid reference|max depth exceeded|invalid signal/i,
  command: /(process|init|caused):? "?exec[: ]|no command (specified|or entrypoint)/i,
  crunCommand: /executable file `|open executable|attempted to invoke a command/,
  environment: /environment variable|argument list too long|setenv/,
  workingDirectory: /chdir to|cannot mkdir|workdir(?!=)|working directory/i,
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
  const isOwn = isInvalid || Object.values(JOB_ERRORS).some((error) => error.test(message));
  return isOwn ? "neverStarted" : "refused";
}

/** Whether the start got as far as looking for this command, which a runtime usually quotes. */
export function lacksCommand(message: string, command: string): boolean {
  const patterns = [JOB_ERRORS.command, JOB_ERRORS.crunCommand];
  return message.includes(command) || patterns.some((pattern) => pattern.test(message));
}
