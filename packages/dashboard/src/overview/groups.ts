import { type GroupName, type HandlerOverview, inNamespace } from "@mesh/views";
import { type Field, FieldError } from "../api/actions.ts";
import { get } from "../api/connection.ts";
import { withQuery } from "../api/job-filter.ts";
import { queueLabel, queuePath } from "./queues.ts";

export const groupLabel = ({ namespace, name }: GroupName): string => inNamespace(namespace, name);

/** Unique for each group, and empty for none. */
export const groupKey = (group: GroupName | undefined): string =>
  group === undefined ? "" : `${group.namespace}/${group.name}`;

/** The query parameters that select a group. */
export const groupFilter = (group: GroupName | undefined): Readonly<Record<string, string>> =>
  group === undefined ? {} : { namespace: group.namespace, group: group.name };

/** The fields of a form in which a group is typed. `findTypedGroup` reads them. */
export const GROUP_FIELDS: readonly Field[] = [
  { name: "group", label: "Group name", type: "text" },
  { name: "namespace", label: "Namespace (optional)", type: "text" },
  { name: "isNew", label: "This group has no Jobs yet", type: "checkbox" },
];

/** A group, and the words by which the result of an action names it. */
export interface NamedGroup {
  readonly group: GroupName;
  readonly label: string;
}

/**
 * The group in `GROUP_FIELDS`. The server takes any name, so that a typing error would be reported
 * as a success: this throws if no Job has the group, unless the form says that it is new.
 */
export async function findTypedGroup(
  handler: HandlerOverview,
  { group: name, namespace = "default", isNew }: Readonly<Record<string, string>>,
): Promise<NamedGroup> {
  if (name === undefined) throw new FieldError("group", "Enter the name of the group.");
  const group = { namespace, name };
  const label = groupLabel(group);
  const path = withQuery(`${queuePath(handler)}/nearest-group`, groupFilter(group));
  const { group: nearest } = await get<{ readonly group?: GroupName }>(path);
  if (groupKey(nearest) === groupKey(group)) return { group, label };
  if (isNew) return { group, label: `${label}, which has no Jobs yet` };
  const help = nearest ? suggest(nearest, namespace) : "If it is new, check the box below.";
  throw new FieldError(
    "group",
    `No Job of ${queueLabel(handler)} has the group "${label}". ${help}`,
  );
}

const suggest = ({ namespace, name }: GroupName, typedNamespace: string): string =>
  `Did you mean "${name}"${namespace === typedNamespace ? "" : ` in the namespace ${namespace}`}?`;
