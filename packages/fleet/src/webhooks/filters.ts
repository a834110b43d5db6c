import * as v from "valibot";
import { KINDS, type Notice } from "../model/notice.ts";

const names = v.optional(v.array(v.pipe(v.string(), v.minLength(1))));

/**
 * The fields of a receiver that select notices. Their parsed values are part of the receiver's
 * stored name, so a default belongs in `wants`: one given here would orphan pending messages.
 */
export const filters = {
  on: v.optional(v.array(v.picklist(KINDS))),
  namespaces: names,
  schedules: names,
};

/** The notices that a receiver subscribes to. */
export type Wants = v.InferOutput<v.ObjectSchema<typeof filters, undefined>>;

/** Whether a notice passes a receiver's filters. */
export function wants({ on, namespaces, schedules }: Wants, notice: Notice): boolean {
  const isAmong = (patterns: readonly string[] | undefined, name: string): boolean =>
    patterns?.some((pattern) => {
      const parts = pattern.split("*").map((part) => part.replace(/[\\^$.|?+()[\]{}]/g, "\\$&"));
      return new RegExp(`^${parts.join(".*")}$`).test(name);
    }) ?? true;
  return (
    (on?.includes(notice.type) ?? true) &&
    isAmong(namespaces, notice.namespace) &&
    isAmong(schedules, notice.schedule)
  );
}
