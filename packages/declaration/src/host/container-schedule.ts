import type { ScheduleSpec } from "@mesh/concurrency";
import { checkObject, checkString } from "@mesh/input";
import type { ContainerResource } from "../model/manifest.ts";
import { MAX_SCHEDULE_NAME } from "../values/names.ts";
import { textHash } from "./content-hash.ts";

/**
 * The schedule by which a host runs a container; `undefined` if the container has no `schedule`.
 * Its time zone is UTC. An occurrence is skipped while the last run is active, and a missed
 * occurrence is not started late. A container's name of more than 40 characters is shortened and
 * ends in a hash of the full name.
 *
 * @example
 * scheduleFromContainer({ name: "sync", schedule: "0 3 * * *" })?.concurrencyPolicy; // "Skip"
 */
export function scheduleFromContainer(
  container: Pick<ContainerResource, "name" | "schedule">,
): ScheduleSpec | undefined {
  const { name, schedule } = checkObject(container, "container");
  if (schedule === undefined) return undefined;
  return {
    name: scheduleName(checkString(name, "container.name")),
    schedule,
    timezone: "UTC",
    concurrencyPolicy: "Skip",
    missed: "None",
  };
}

const HASH_DIGITS = 10;

function scheduleName(container: string): string {
  if (container.length <= MAX_SCHEDULE_NAME) return container;
  const kept = container.slice(0, MAX_SCHEDULE_NAME - HASH_DIGITS - 1).replace(/-+$/, "");
  return `${kept}-${textHash(container).slice(0, HASH_DIGITS)}`;
}
