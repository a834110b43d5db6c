import type { JobSpec } from "@mesh/jobs";
import { RESOURCE_KINDS, type ResourceKind } from "@mesh/jobs/internal";
import { type NodeView, unenforcedLimitsOf } from "@mesh/protocol";

// Matches what a Job asks for, such as folders and networks, with what a node offers.

type Asked = Pick<JobSpec, "hostFolders" | "networks" | "user">;

const WRITE_ACCESS = "write access to ";

const folderOffer = (name: string, isWritable: boolean): string =>
  `${isWritable ? WRITE_ACCESS : ""}folder ${name}`;

/** What a node must offer to run the Job, in the words that explain a wait. */
export function needsOf(asked: Asked): string[] {
  const { hostFolders = [], networks = [], user } = asked;
  const needs = [
    ...hostFolders.map(({ name, readOnly }) => folderOffer(name, !readOnly)),
    ...networks.map((name) => `network ${name}`),
    ...(user === undefined ? [] : [`user ${user}`]),
  ];
  return [...new Set(needs)].sort();
}

/** The need of a Job that limits this resource. */
export const limitNeed = (kind: ResourceKind): string => `${kind} limits`;

/** Adds each writable folder as a plain one first, so that a wait names the simpler cause. */
export function withImpliedNeeds(needs: readonly string[]): readonly string[] {
  return [...new Set([...needs.map((need) => need.replace(WRITE_ACCESS, "")), ...needs])];
}

/** The needs that a node with these offers and labels meets. */
export function needsMetBy(
  offers: NodeView["offers"],
  labels: NodeView["labels"],
): readonly string[] {
  const { folders = [], networks = [], users = [] } = offers ?? {};
  const hostFolders = folders.flatMap(({ name, writable }) =>
    [true, !writable].map((readOnly) => ({ name, target: "", readOnly })),
  );
  const unenforced = unenforcedLimitsOf(labels);
  return [
    ...needsOf({ hostFolders, networks }),
    ...users.flatMap((user) => needsOf({ user })),
    ...RESOURCE_KINDS.filter((kind) => !unenforced.includes(kind)).map(limitNeed),
  ];
}
