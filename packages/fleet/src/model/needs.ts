import type { JobSpec } from "@mesh/jobs";
import type { NodeView } from "@mesh/protocol";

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

/** Adds each writable folder as a plain one first, so that a wait names the simpler cause. */
export function withImpliedNeeds(needs: readonly string[]): readonly string[] {
  return [...new Set([...needs.map((need) => need.replace(WRITE_ACCESS, "")), ...needs])];
}

/** The needs that a node with these offers meets. */
export function needsMetBy(offers: NodeView["offers"]): readonly string[] {
  const { folders = [], networks = [], users = [] } = offers ?? {};
  const hostFolders = folders.flatMap(({ name, writable }) =>
    [true, !writable].map((readOnly) => ({ name, target: "", readOnly })),
  );
  return [...needsOf({ hostFolders, networks }), ...users.flatMap((user) => needsOf({ user }))];
}
