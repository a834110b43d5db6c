import { spawn } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";

/** One process of the service, as an operator would start it. */
export interface Instance {
  readonly url: string;
  /** Settles when the process is gone, with the signal that ended it. */
  readonly ended: Promise<string | null>;
  readonly stop: () => Promise<void>;
}

const main = fileURLToPath(new URL("../dist/main.js", import.meta.url));
const crash = new URL("./crash.mjs", import.meta.url).href;
// Below the ephemeral range, where an outgoing connection could hold the port.
let lastPort = 20_000 + (process.pid % 10_000);

/** Starts an instance; with `crashAt` it ends by SIGKILL before it sends the last of these. */
export async function startInstance(options: {
  readonly databaseUrl: string;
  readonly crashAt?: string;
}): Promise<Instance> {
  const { databaseUrl, crashAt } = options;
  lastPort += 1;
  const preload = crashAt === undefined ? [] : ["--import", crash];
  const child = spawn(process.execPath, [...preload, main], {
    env: {
      PATH: process.env.PATH,
      DATABASE_URL: databaseUrl,
      ADMIN_KEY: "key",
      PORT: String(lastPort),
      LEASE_SECONDS: "2",
      ...(crashAt === undefined ? {} : { CRASH_AT: crashAt }),
    },
    stdio: ["ignore", "pipe", "inherit"],
  });
  const ended = once(child, "exit").then(([, signal]) => signal as string | null);
  const first = await Promise.race([once(child.stdout, "data"), ended]);
  if (first === null) throw new Error("the service did not start");
  const stop = async (): Promise<void> => {
    child.kill("SIGTERM");
    await ended;
  };
  return { url: `http://127.0.0.1:${lastPort}`, ended, stop };
}
