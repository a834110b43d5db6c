// Divides test files among machines.
import type { Exclusion } from "./nightly-only.ts";

/** The assumed time of a file that .ci/nightly-only does not list. */
const USUAL_SECONDS = 15;

/**
 * The files of one shard, which is given as `K/N`. The shards take about equally long, and each
 * file is in exactly one.
 */
export function filesOfShard(
  files: readonly string[],
  shard: string,
  timed: readonly Exclusion[],
): readonly string[] {
  const [number = 0, count = 0] = /^(\d+)\/(\d+)$/.exec(shard)?.slice(1).map(Number) ?? [];
  if (number < 1 || number > count) {
    throw new Error(`"${shard}" is not a shard\nhelp: write 2/5 for the second of five`);
  }
  const secondsOf = (file: string): number =>
    Number.parseInt(timed.find(({ path }) => path === file)?.reason ?? "", 10) || USUAL_SECONDS;
  const shards = Array.from({ length: count }, () => ({ seconds: 0, files: [] as string[] }));
  for (const file of files.toSorted().sort((a, b) => secondsOf(b) - secondsOf(a))) {
    const shortest = shards.reduce((a, b) => (b.seconds < a.seconds ? b : a));
    shortest.seconds += secondsOf(file);
    shortest.files.push(file);
  }
  return shards[number - 1]?.files ?? [];
}
