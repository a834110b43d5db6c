import { type ContainerResource, containerKind, type ModuleManifest } from "@mesh/declaration";
import { readStored } from "../db/json.ts";
import { type Refusal, refusal } from "../errors/api-error.ts";
import type { Fleet } from "../model/fleet.ts";

/** A container in a module's manifest. */
export interface DeclaredContainer {
  readonly module: string;
  readonly resource: ContainerResource;
}

/** The containers of all modules, or of those that are assigned to a node, by module. */
export async function declaredContainers(
  { database }: Fleet,
  node?: string,
): Promise<readonly DeclaredContainer[]> {
  const assigned = `where name in (select module from ${database.table("assignments")}
    where node = $1)`;
  const text = `select name, manifest from ${database.table("modules")}
    ${node === undefined ? "" : assigned} order by name`;
  const rows = await database.exec(text, node === undefined ? [] : [node]);
  return rows.flatMap(({ name, manifest }) => {
    const { resources = [] } = readStored<Partial<ModuleManifest>>(manifest as string, {});
    return resources.flatMap((resource) =>
      resource.type === "container" ? { module: name as string, resource } : [],
    );
  });
}

/** The error for a step's name, or the id of its run, where only a CronJob's would do. */
export async function refusalForStep(fleet: Fleet, name: string): Promise<Refusal | undefined> {
  const ofRun = /^[^.]+\.([^.]+)\.([^.]+)-[0-9a-f]+$/.exec(name)?.slice(1).join("/");
  const step = (await declaredContainers(fleet)).find(
    ({ module, resource }) =>
      containerKind(resource) !== "service" &&
      (name === resource.name || (ofRun ?? name) === `${module}/${resource.name}`),
  );
  if (step === undefined) return undefined;
  const path = `${step.module}/${step.resource.name}`;
  const help =
    "only a CronJob can be triggered, suspended, resumed, rerun or backfilled; " +
    `mesh describe module ${step.module} shows the step ${path}`;
  return refusal(404, "not-found", `${path} is a module's step, not a CronJob`, help);
}
