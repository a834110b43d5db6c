import { formatDuration, type HandlerOverview, type LimitUse } from "@mesh/views";
import { Usage } from "../components/usage.tsx";
import { countOf } from "../format/words.ts";
import { pauseOf } from "./pauses.tsx";

/** Badges for what keeps a handler's Jobs from starting. */
export function HandlerBadges({ handler }: { readonly handler: HandlerOverview }) {
  const groups = handler.pauses.filter(({ group }) => group !== undefined).length;
  const label = `${countOf(groups, "group")} paused`;
  return (
    <>
      {pauseOf(handler) ? <span class="pill paused">paused</span> : null}{" "}
      {groups === 0 ? null : <span class="pill paused">{label}</span>}{" "}
      {handler.workers > 0 ? null : (
        <span class={handler.counts.pending > 0 ? "pill failed" : "pill"}>no worker</span>
      )}
    </>
  );
}

export function Limits({ limits }: { readonly limits: readonly LimitUse[] }) {
  return limits.map((use) => (
    <Usage key={use.kind} used={use.used} limit={use.limit} label={limitLabel(use)} />
  ));
}

function limitLabel({ kind, perSeconds = 1 }: LimitUse): string {
  const rate = `starts in ${perSeconds < 60 ? `${perSeconds}s` : formatDuration(perSeconds * 1e3)}`;
  const labels = {
    global: "in total",
    perGroup: "per group",
    perProcess: "per process",
    ordered: "per group, in order",
    rate,
    ratePerGroup: `${rate} per group`,
  };
  return labels[kind];
}
