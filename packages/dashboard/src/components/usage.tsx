import { formatCount } from "@mesh/views";

/** How much of a limit is in use, as text over a bar. */
export function Usage(props: {
  readonly used: number;
  readonly limit: number;
  readonly label: string;
}) {
  const { used, limit, label } = props;
  return (
    <div class={used >= limit ? "usage full" : "usage"}>
      <span class="numbers">
        {formatCount(used)} of {formatCount(limit)}
      </span>{" "}
      <span class="quiet">{label}</span>
      <div class="usage-bar">
        <i style={{ width: `${Math.min(100, (100 * used) / limit)}%` }} />
      </div>
    </div>
  );
}
