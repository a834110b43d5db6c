import type { ModuleManifest } from "@mesh/declaration";
import type { JobSpec } from "@mesh/jobs";
import { readStored } from "../db/json.ts";
import type { Fleet } from "../model/fleet.ts";
import { nameOf } from "../model/job-spec.ts";
import { DEFAULT_KEY, STEP_NAMESPACE, secretsOfWork } from "../model/secret-references.ts";

/** Something that refers to secrets, named as commands accept it. */
interface SecretUser {
  readonly name: string;
  readonly secrets: JobSpec["secrets"];
}

/** How many CronJobs or Jobs are loaded at a time. */
const PAGE = 500;

/** The names of the CronJobs, modules' steps and unfinished Jobs that need one of these keys. */
export async function usersOfSecret(
  fleet: Fleet,
  namespace: string,
  secret: { readonly name: string; readonly keys: readonly string[] },
): Promise<readonly string[]> {
  const users = [
    ...(await cronJobs(fleet, namespace)),
    ...(namespace === STEP_NAMESPACE ? await steps(fleet) : []),
    ...(await unfinishedJobs(fleet, namespace)),
  ];
  const isUser = ({ secrets = [] }: SecretUser): boolean =>
    secrets.some(
      ({ name, key = DEFAULT_KEY }) => name === secret.name && secret.keys.includes(key),
    );
  return users.filter(isUser).map(({ name }) => name);
}

/** A suspended CronJob counts too, because it can be resumed or triggered. */
async function cronJobs({ scheduler }: Fleet, namespace: string): Promise<readonly SecretUser[]> {
  const users: SecretUser[] = [];
  for (let last: string | undefined = ""; last !== undefined;) {
    const after: Readonly<Record<"namespace" | "name", string>> = { namespace, name: last };
    const page = await scheduler.schedules.list({ namespace, after, limit: PAGE });
    for (const { name, template } of page) {
      users.push({ name: `cronjob/${name}`, secrets: secretsOfWork(template) });
    }
    last = page[PAGE - 1]?.name;
  }
  return users;
}

/** A running Job counts too, because a retry reads the secret again. */
async function unfinishedJobs(
  { scheduler }: Fleet,
  namespace: string,
): Promise<readonly SecretUser[]> {
  const keys = (await scheduler.jobs.unfinishedKeys()).filter((key) => key.namespace === namespace);
  const users: SecretUser[] = [];
  for (let from = 0; from < keys.length; from += PAGE) {
    for (const job of await scheduler.jobs.load(keys.slice(from, from + PAGE))) {
      users.push({ name: `job/${nameOf(job)}`, secrets: secretsOfWork(job.spec) });
    }
  }
  return users;
}

async function steps({ database }: Fleet): Promise<readonly SecretUser[]> {
  const text = `select name, manifest from ${database.table("modules")} order by name`;
  return (await database.exec(text, [])).flatMap(({ name, manifest }) => {
    const { resources = [] } = readStored<Partial<ModuleManifest>>(manifest as string, {});
    return resources
      .filter((resource) => resource.type === "container")
      .map((step) => ({ name: `${name}/${step.name}`, secrets: step.secrets }));
  });
}
