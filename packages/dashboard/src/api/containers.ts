import type { ContainerStrip, Mark, ScheduleRow } from "@mesh/views";
import { useMemo, useRef } from "preact/hooks";
import type { Span } from "../format/schedule-timing.ts";
import { useData } from "./connection.ts";

/** A row of the list of schedules. */
export interface ListedSchedule
  extends Pick<
    ScheduleRow,
    | "id"
    | "key"
    | "uid"
    | "namespace"
    | "name"
    | "spec"
    | "problem"
    | "waitsForRun"
    | "nextAt"
    | "nextRunAt"
  > {
  /** Set for a module's container. Its node starts it, so it cannot be paused from here. */
  readonly container?: { readonly node: string; readonly marks: readonly Mark[] };
}

/** The scheduled containers that nodes have now, with their marks in a span. */
export function useContainers(
  span: Span,
  hasNodes: boolean,
): {
  readonly containers: readonly ListedSchedule[] | undefined;
  readonly error?: Error | undefined;
} {
  const path = `containers?from=${span.from}&to=${span.to}`;
  const { value, error } = useData<readonly ContainerStrip[]>(hasNodes ? path : undefined);
  // The span moves every minute, and the rows must not vanish while it is loaded.
  const last = useRef(value);
  last.current = value ?? last.current;
  const strips = last.current;
  const containers = useMemo(
    () => (hasNodes && error === undefined ? strips : (strips ?? []))?.flatMap(rowOf),
    [strips, hasNodes, error],
  );
  return { containers, error };
}

function rowOf({
  node,
  module,
  container,
  schedule,
  marks,
}: ContainerStrip): readonly ListedSchedule[] {
  if (schedule === undefined) return [];
  return [
    {
      uid: `${node}/${module}/${container}`,
      namespace: "",
      name: `${module}/${container}`,
      spec: { schedule, timezone: "UTC" },
      waitsForRun: false,
      container: { node, marks },
    },
  ];
}
