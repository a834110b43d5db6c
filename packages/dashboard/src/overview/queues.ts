import {
  formatCount,
  formatDuration,
  type HandlerOverview,
  type HandlerQueue,
  type QueueLimits,
} from "@mesh/views";
import { countOf } from "../format/words.ts";

// A queue and its limits in words.

/** Whether the queue is more than this handler under its own name. */
export const isShared = ({ work, queue }: HandlerOverview): boolean =>
  queue.name !== work || queue.handlerCount > 1;

/** What a limit or pause of this handler applies to: `mail`, `queue media`. */
export const queueLabel = (handler: HandlerOverview): string =>
  isShared(handler) ? `queue ${handler.queue.name}` : handler.work;

/** The path of a handler's queue in the API. */
export const queuePath = ({ queue }: HandlerOverview): string =>
  `queues/${encodeURIComponent(queue.name)}`;

/** What follows the listed handlers of a queue, if it has more. */
export const otherHandlers = ({ handlers, handlerCount }: HandlerQueue): string =>
  handlerCount > handlers.length ? ` and ${formatCount(handlerCount - handlers.length)} more` : "";

/** The rows of a confirmation that name the handlers which it affects; none for a single one. */
export function queueScope(handler: HandlerOverview): readonly (readonly [string, string])[] {
  const { queue } = handler;
  return isShared(handler) ? [["Handlers", queue.handlers.join(", ") + otherHandlers(queue)]] : [];
}

export const rateWindow = (seconds: number): string =>
  seconds < 60 ? `${seconds}s` : formatDuration(seconds * 1e3);

/** `4 in total, 10 starts in 1m` */
export function describeLimits({ concurrency = {}, rateLimit, ordered }: QueueLimits): string {
  const { global, perProcess, perGroup } = concurrency;
  const rate =
    rateLimit && `${countOf(rateLimit.starts, "start")} in ${rateWindow(rateLimit.perSeconds)}`;
  const parts = [
    global && `${formatCount(global)} in total`,
    perProcess && `${formatCount(perProcess)} per process`,
    perGroup && `${formatCount(perGroup)} per group`,
    rateLimit?.perGroup ? `${rate} per group` : rate,
    ordered && "groups in order",
  ];
  return parts.filter(Boolean).join(", ") || "no limits";
}

/**
 * The parameters that turn a queue's limits into those of the form, which omits its empty fields.
 * An untouched limit is left out, so that a later deploy can still change it.
 */
export function changedLimits(
  { concurrency = {}, rateLimit }: QueueLimits,
  form: Readonly<Record<string, string | undefined>>,
): Record<string, string> {
  const isChanged = (name: string, before: number | undefined): boolean =>
    (form[name] === undefined ? undefined : Number(form[name])) !== before;
  const names: string[] = (["global", "perProcess", "perGroup"] as const).filter((name) =>
    isChanged(name, concurrency[name]),
  );
  // Emptying both numbers removes the rate limit, whatever the checkbox says.
  const hasRate = (form.starts ?? form.perSeconds) !== undefined;
  const isPerGroup = form.ratePerGroup !== undefined;
  const hasNewScope = hasRate && isPerGroup !== (rateLimit?.perGroup === true);
  const hasNewRate =
    isChanged("starts", rateLimit?.starts) || isChanged("perSeconds", rateLimit?.perSeconds);
  if (hasNewRate || hasNewScope) names.push("starts", "perSeconds");
  return {
    ...Object.fromEntries(names.map((name) => [name, form[name] ?? "null"])),
    ...(hasNewScope && { ratePerGroup: `${isPerGroup}` }),
  };
}
