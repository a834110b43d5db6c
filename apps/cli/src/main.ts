import { systemZones } from "@mesh/zones";
import { wantsColour } from "./output/paint.ts";
import { runMesh } from "./program.ts";
import { ask, readerGone, readStdin, stopAsked } from "./runtime/process.ts";
import type { Surroundings } from "./runtime/surroundings.ts";

/** The reader's zone, asked for before the process puts itself into UTC. */
const localZone = new Intl.DateTimeFormat().resolvedOptions().timeZone;
// date-fns-tz is right for every instant only in a process that runs in UTC.
process.env.TZ = "UTC";

const surroundings: Surroundings = {
  env: process.env,
  nodeVersion: process.version,
  processId: process.pid,
  workingDirectory: process.cwd(),
  localZone,
  zones: systemZones(),
  terminal: {
    colour: wantsColour(process.stdout, process.env),
    out: (line) => process.stdout.write(`${line}\n`),
    err: (line) => process.stderr.write(`${line}\n`),
  },
  fetch,
  now: () => Date.now(),
  newId: () => crypto.randomUUID(),
  readStdin,
  stopAsked,
  // Looked at only by who asks, since opening the standard input takes its time.
  get ask() {
    return process.stdin.isTTY && process.stderr.isTTY ? ask : undefined;
  },
};

// A reader that has gone (`mesh get jobs | head -1`) is no failure.
process.stdout.on("error", (error: { code?: string }) => {
  if (error.code !== "EPIPE") process.exit(1);
  readerGone();
});

process.exitCode = await runMesh(process.argv.slice(2), surroundings);
// What a server has not answered yet must not keep the process.
setTimeout(() => process.exit(), 500).unref();
