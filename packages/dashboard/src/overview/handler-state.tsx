import type { HandlerOverview } from "@mesh/views";
import { countOf } from "../format/words.ts";
import { queuedOf } from "./counts.tsx";
import { pauseOf } from "./pauses.tsx";
import { isShared, queueLabel } from "./queues.ts";

/** Badges for a handler's shared queue, and for what keeps its Jobs from starting. */
export function HandlerBadges({ handler }: { readonly handler: HandlerOverview }) {
  const groups = handler.pauses.filter(({ group }) => group !== undefined).length;
  const label = `${countOf(groups, "group")} paused`;
  return (
    <>
      {isShared(handler) ? <span class="pill queue">{queueLabel(handler)}</span> : null}{" "}
      {pauseOf(handler) ? <span class="pill paused">paused</span> : null}{" "}
      {groups === 0 ? null : <span class="pill paused">{label}</span>}{" "}
      {handler.workers > 0 ? null : (
        <span class={queuedOf(handler.backlog) > 0 ? "pill failed" : "pill"}>no worker</span>
      )}
    </>
  );
}
