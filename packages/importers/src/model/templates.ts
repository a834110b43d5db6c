// What the manifests of cron's lines and Ofelia's jobs have in common.
import { ENGINE_LABEL } from "@mesh/kubernetes";
import type { Draft } from "./draft.ts";
import type { Placement } from "./entry.ts";

/** A manifest needs an image, but `raw-exec` ignores it. */
export const UNUSED_IMAGE =
  "docker.io/library/busybox@sha256:" +
  "73aaf090f3d85aa34ee199857f03fa3a95c8ede2ffd4cc2cdb5b94e566b11662";

/** The selected nodes, narrowed to the engines that can run the work: a label may match both. */
export function placementOf(
  selected: Placement = [],
  where: "host" | "container",
  draft: Draft,
): Placement {
  const operator = where === "host" ? "equals" : "not_equals";
  const engines = selected.filter(({ key }) => key === ENGINE_LABEL);
  if (engines.length === 0)
    return [...selected, { key: ENGINE_LABEL, operator, value: "raw-exec" }];
  const isRawExec = engines.some((one) => one.operator === "equals" && one.value === "raw-exec");
  if (isRawExec !== (where === "host")) {
    const needed =
      where === "host" ? "the raw-exec engine, as it has no image" : "a container engine";
    draft.leaveOut({ message: `it needs ${needed}`, help: `remove ${ENGINE_LABEL} from --on` });
  }
  return selected;
}

/** Cron and Ofelia start nothing late, whether they or their machine were down. */
export const NEVER_LATE = { missed: "None", startingDeadlineSeconds: 60 } as const;

/** Cron and Docker reserve nothing, so all that is due together must fit on one node. */
export const UNRESERVED = {
  cpu: "1m",
  memory: "1Mi",
  limits: { cpu: "none", memory: "none" },
} as const;
