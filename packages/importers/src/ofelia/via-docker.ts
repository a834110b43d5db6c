// Ofelia ran its jobs through Docker's socket. A raw-exec node on the same machine can do just
// that with the docker command, whatever the job needs of its container.
import type { Work } from "../model/draft.ts";
import { placementOf, UNRESERVED, UNUSED_IMAGE } from "../model/templates.ts";
import { containerName, UNKNOWN_PROJECT } from "./compose-project.ts";
import { variablesOf } from "./compose-service.ts";
import { flagOf, jsonOr, wordsOf } from "./compose-values.ts";
import { findService, isFork, type OfeliaJob } from "./setup.ts";
import type { WorkContext } from "./work.ts";

/** Whether the docker command can run a job of this type. A local one must itself call it. */
export function canUseDocker({ type, labels }: OfeliaJob): boolean {
  if (type === "job-local") return /\bdocker\b/.test(labels.get("command") ?? "");
  return type === "job-exec" || type === "job-run";
}

/** The job as a process of its host. */
export function dockerWork(job: OfeliaJob, context: WorkContext): Work {
  const { take, draft, placement } = context;
  if (placement === undefined) {
    const message = "--via-docker needs the raw-exec node of Ofelia's machine";
    draft.leaveOut({ message, help: "select it", options: ["--on host=<name>"] });
  }
  const environment = variablesOf(jsonOr(take("environment")));
  const words = wordsOf(take("command")) ?? [];
  // Docker takes the values from its own environment, so that secrets stay out of its arguments.
  const variables = Object.keys(environment).flatMap((name) => ["--env", name]);
  const command =
    job.type === "job-local" ? words : dockerCommand(job, [variables, words], context);
  draft.notes.push("it runs through Docker, as under Ofelia, so a cancellation may not stop it");
  const template = { image: UNUSED_IMAGE, command, environment, resources: UNRESERVED };
  return {
    template: { ...template, placement: placementOf(placement, "host", draft) },
    user: { name: "docker", uid: 0, gid: 0 },
  };
}

function dockerCommand(
  { type, labels, holder }: OfeliaJob,
  [variables, words]: readonly [readonly string[], readonly string[]],
  { take, services, project, draft }: WorkContext,
): readonly string[] {
  const option = (name: string, value: unknown): readonly string[] =>
    [value ?? []].flat().flatMap((one) => [`--${name}`, String(one)]);
  const common = [
    ...option("user", take("user") ?? (isFork(services) ? undefined : "root")),
    ...option("workdir", take("working-dir")),
    ...variables,
  ];
  if (type === "job-run" && labels.has("image")) {
    const [entrypoint, ...first] = wordsOf(take("entrypoint")) ?? [];
    const pull = take("pull");
    return [
      "docker",
      "run",
      "--rm",
      ...common,
      ...option("pull", pull === "always" || flagOf(pull) ? "always" : undefined),
      ...["volume", "volumes-from", "network", "hostname"].flatMap((name) =>
        option(name, jsonOr(take(name))),
      ),
      ...option("entrypoint", entrypoint),
      take("image") ?? "",
      ...first,
      ...words,
    ];
  }
  const given = take("container");
  const [name, service] = findService(services, given ?? holder) ?? [];
  const isServiceName = name !== undefined && service !== undefined && (given ?? name) === name;
  const container = isServiceName ? containerName(name, service, project) : given;
  if (container === undefined) draft.leaveOut(UNKNOWN_PROJECT);
  // Ofelia starts an existing container with the command that it was created with.
  if (type === "job-run") return ["docker", "start", "--attach", container ?? ""];
  return ["docker", "exec", ...common, container ?? "", ...words];
}
