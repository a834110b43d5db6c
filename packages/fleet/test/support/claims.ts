import { type Bench, type Host, IMAGE, nodeRequest } from "./harness.ts";

export const VOLUMES = "/data/volumes";

export const jobWithClaim = (name: string, claim: string) =>
  ({ kind: "Job", name, image: IMAGE, volumeClaims: [{ claim, target: "/data" }] }) as const;

/** The registration of an agent that names the folder of its claims. */
export const nodeWithVolumes = (node: string) => ({
  ...nodeRequest(node),
  volumesFolder: VOLUMES,
});

/** Runs a Job to its end, which leaves an unused claim on the host. */
export async function leaveClaim(
  { mesh }: Pick<Bench, "mesh">,
  host: Host,
  claim: string,
  namespace = "default",
): Promise<void> {
  const name = `fill-${claim}`;
  await mesh.createJob(namespace, jobWithClaim(name, claim));
  const task = (await host.tasks()).find(({ jobName }) => jobName === name);
  await host.report(task?.taskId ?? "", { status: "stopped", exitCode: 0 });
}
