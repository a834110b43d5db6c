import { isTerminalJob, type JobSpec } from "@mesh/jobs";
import type { Context } from "../runtime/command-context.ts";
import { allContainers } from "./module-containers.ts";

/** Something that refers to secrets, named as commands accept it. */
interface SecretUser {
  readonly name: string;
  readonly secrets: JobSpec["secrets"];
}

/** The key that a reference without one means. */
const DEFAULT_KEY = "value";

/** The names of what needs one of these keys of a secret, or any key if `keys` is empty. */
export async function usersOfSecret(
  context: Context,
  secret: string,
  keys: readonly string[],
): Promise<readonly string[]> {
  const users = [
    ...(await cronJobs(context)),
    ...(await unfinishedJobs(context)),
    ...(await steps(context)),
  ];
  const needing = users.filter(({ secrets = [] }) =>
    secrets.some(
      ({ name, key = DEFAULT_KEY }) => name === secret && (keys.length === 0 || keys.includes(key)),
    ),
  );
  return needing.map(({ name }) => name);
}

async function cronJobs({ client, namespace }: Context): Promise<readonly SecretUser[]> {
  return (await client.cronJobs(namespace)).map(({ schedule, jobTemplate }) => ({
    name: `cronjob/${schedule.spec.name}`,
    secrets: jobTemplate.secrets,
  }));
}

/** A running Job counts too, because a retry reads the secret again. */
async function unfinishedJobs({ client, namespace }: Context): Promise<readonly SecretUser[]> {
  return (await client.jobs(namespace))
    .filter(({ state }) => !isTerminalJob(state.job.status))
    .map(({ state: { job } }) => ({ name: `job/${job.spec.name}`, secrets: job.spec.secrets }));
}

/** Modules' steps use the secrets of the namespace `default`. */
async function steps({ client, namespace }: Context): Promise<readonly SecretUser[]> {
  const containers = namespace === "default" ? await allContainers(client) : [];
  return containers.map(({ path, resource }) => ({ name: path, secrets: resource.secrets }));
}
