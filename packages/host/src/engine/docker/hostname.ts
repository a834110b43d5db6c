import type Dockerode from "dockerode";
import type { ContainerSpec } from "../engine.ts";
import { isOfMesh } from "../labels.ts";
import { type Connection, statusOf, withTimeout } from "./connection.ts";
import { inspectContainer } from "./container-state.ts";

const MAX_LENGTH = 63;

/**
 * The spec, with `mesh-` before its host name if another container on its networks has that name.
 * There a host name is also a DNS name: on a node `db`, a Job would connect to itself instead of
 * the service `db`, and receive some of that service's clients. Stopped containers count too, so
 * the result is the same from run to run.
 */
export async function withFreeHostname(
  connection: Connection,
  spec: ContainerSpec,
): Promise<ContainerSpec> {
  const { hostname, networks = [] } = spec;
  if (hostname === undefined || networks.length === 0) return spec;
  const filters = { network: [...networks] };
  const listing = connection.docker.listContainers({ all: true, filters });
  const members = await withTimeout(connection, listing).catch((error: unknown) => {
    // If a network does not exist, the start reports it.
    if (statusOf(error) === undefined) throw error;
    return [];
  });
  for (const { Id, Labels } of members) {
    if (isOfMesh(Labels ?? {})) continue;
    // The list has no aliases. Another owner's damaged container must not fail this start.
    const found = await inspectContainer(connection, Id).catch(() => undefined);
    if (found === undefined || !dnsNamesOf(found).includes(hostname)) continue;
    return { ...spec, hostname: `mesh-${hostname}`.slice(0, MAX_LENGTH).replace(/-+$/, "") };
  }
  return spec;
}

function dnsNamesOf({ Name, Config, NetworkSettings }: Dockerode.ContainerInspectInfo): string[] {
  const endpoints = Object.values(NetworkSettings.Networks ?? {});
  const aliases = endpoints.flatMap(({ Aliases }): string[] => Aliases ?? []);
  return [Name.replace(/^\//, ""), Config.Hostname, ...aliases].map((name) => name.toLowerCase());
}
