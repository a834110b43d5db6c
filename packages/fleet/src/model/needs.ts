import type { JobSpec } from "@mesh/jobs";
import type { NodeView } from "@mesh/protocol";

// Matches the folders and networks that a Job asks for with those that a node offers.

type Asked = Pick<JobSpec, "hostFolders" | "networks">;

const folderOffer = (name: string, isWritable: boolean): string =>
  `${isWritable ? "write access to " : ""}folder ${name}`;

/** What a node must offer to run the Job, in the words that explain a wait. */
export function needsOf({ hostFolders = [], networks = [] }: Asked): string[] {
  const needs = [
    ...hostFolders.map(({ name, readOnly }) => folderOffer(name, !readOnly)),
    ...networks.map((name) => `network ${name}`),
  ];
  return [...new Set(needs)].sort();
}

/** The needs that a node with these offers meets. */
export function needsMetBy(offers: NodeView["offers"]): readonly string[] {
  const { folders = [], networks = [] } = offers ?? {};
  const hostFolders = folders.flatMap(({ name, writable }) =>
    [true, !writable].map((readOnly) => ({ name, target: "", readOnly })),
  );
  return needsOf({ hostFolders, networks });
}
