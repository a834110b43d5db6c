import type { GroupName } from "@mesh/views";
import { inNamespace } from "../format/words.ts";

export const groupLabel = ({ namespace, name }: GroupName): string => inNamespace(namespace, name);

/** Unique for each group, and empty for none. */
export const groupKey = (group: GroupName | undefined): string =>
  group === undefined ? "" : `${group.namespace}/${group.name}`;

/** The query parameters that select a group. */
export const groupFilter = (group: GroupName | undefined): Readonly<Record<string, string>> =>
  group === undefined ? {} : { namespace: group.namespace, group: group.name };
