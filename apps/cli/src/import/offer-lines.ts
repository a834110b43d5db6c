import { formatYaml } from "@mesh/declaration/yaml";
import { type Entry, offersOf } from "@mesh/importers";

/** The lines to add to a host's file for the imported Jobs, after what to do with them. */
export function offerLines(entries: readonly Entry[]): readonly string[] {
  const found = offersOf(entries);
  const users = Object.entries(found.users);
  const lacking = users.flatMap(([name, { uid, gid }]) =>
    uid === undefined || gid === undefined ? name : [],
  );
  const withIds = users.map(([name, ids]) => [name, { uid: "UID", gid: "GID", ...ids }]);
  const offers = { ...found, users: Object.fromEntries(withIds) };
  const sections = Object.entries(offers).flatMap(([section, named]) => {
    const lines = Object.entries(named).map(([name, one]) => `    ${flow(name)}: ${flow(one)}`);
    return lines.length === 0 ? [] : [`  ${section}:`, ...lines];
  });
  if (sections.length === 0) return [];
  return [
    "",
    "The Jobs wait for a node with these offers. Add them to its /etc/mesh/agent.yaml,",
    "and restart its agent. If several nodes offer the same names, select one with --on.",
    ...lacking.map(
      (name) => `For UID and GID, write the numbers that id ${name} prints where it ran.`,
    ),
    "",
    "offers:",
    ...sections,
  ];
}

/** A scalar, or a map of scalars, as one line of YAML. */
function flow(value: unknown): string {
  if (typeof value === "object" && value !== null) {
    const fields = Object.entries(value).filter(([, field]) => field !== undefined);
    return `{${fields.map(([key, field]) => `${flow(key)}: ${flow(field)}`).join(", ")}}`;
  }
  const scalar = formatYaml([value]).slice("- ".length, -1);
  // Between braces, a block and these indicators need quotes as well.
  return /^["']/.test(scalar) || !/[\n,:?[\]{}]/.test(scalar) ? scalar : JSON.stringify(value);
}
