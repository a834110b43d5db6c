import { writeFileSync } from "node:fs";
import { Session } from "node:inspector/promises";

/** The named figures of one run. */
export type Sample = Readonly<Record<string, number>>;

/** Ends a measurement of `count` operations; `endedAt` is a value of `performance.now()`. */
export type Stop = (count: number, endedAt?: number) => Promise<Sample>;

/** Starts to record time, peak resident memory and, if a file is named, a CPU profile. */
export async function startStopwatch(profileFile: string | undefined): Promise<Stop> {
  const saveProfile = profileFile === undefined ? undefined : await startProfile(profileFile);
  let peakBytes = 0;
  const sampleMemory = (): void => {
    peakBytes = Math.max(peakBytes, process.memoryUsage.rss());
  };
  const timer = setInterval(sampleMemory, 50);
  const cpuBefore = process.cpuUsage();
  const startedAt = performance.now();
  return async (count, endedAt = performance.now()) => {
    const { user, system } = process.cpuUsage(cpuBefore);
    clearInterval(timer);
    sampleMemory();
    await saveProfile?.();
    return {
      perSecond: Math.round((count * 1000) / (endedAt - startedAt)),
      elapsedMs: Math.round(endedAt - startedAt),
      cpuMs: Math.round((user + system) / 1000),
      peakMiB: Math.round(peakBytes / 2 ** 20),
    };
  };
}

/** Milliseconds on a clock that, unlike `performance.now()`, has one origin in all processes. */
export function now(): number {
  return Number(process.hrtime.bigint()) / 1e6;
}

async function startProfile(file: string): Promise<() => Promise<void>> {
  const session = new Session();
  session.connect();
  await session.post("Profiler.enable");
  await session.post("Profiler.start");
  return async () => {
    const { profile } = await session.post("Profiler.stop");
    writeFileSync(file, JSON.stringify(profile));
  };
}
