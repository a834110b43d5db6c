// Runs a link in its own process, so that a busy caller does not add to the delay.
import { fork } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";
import { startLink } from "./link.ts";

const PROGRAM = fileURLToPath(import.meta.url);

export interface LinkProcess {
  /** The given URL, with the link's address in place of the server's. */
  readonly url: string;
  /** Returns the number of requests so far, as `Link.requests` counts them. */
  requests(): Promise<number>;
  stop(): Promise<void>;
}

/** Starts a link to the PostgreSQL or Redis server at `url`. It ends with this process. */
export async function startLinkProcess(url: string, roundTripMs: number): Promise<LinkProcess> {
  const address = new URL(url);
  const port = address.port || (address.protocol === "redis:" ? "6379" : "5432");
  const host = address.hostname.replace(/^\[|\]$/g, "");
  const child = fork(PROGRAM, [host, port, String(roundTripMs)], { execArgv: [] });
  const exited = once(child, "exit");
  const reply = (): Promise<number> =>
    Promise.race([
      once(child, "message").then(([value]) => value),
      exited.then(([code, signal]) => {
        throw new Error(`the link's process exited: ${signal ?? `exit code ${code}`}`);
      }),
    ]);
  address.host = `127.0.0.1:${await reply()}`;
  return {
    url: address.href,
    requests() {
      if (child.connected) child.send("requests");
      return reply();
    },
    async stop() {
      child.kill();
      await exited;
    },
  };
}

if (process.argv[1] === PROGRAM) {
  const [host, port, roundTripMs] = process.argv.slice(2);
  process.on("disconnect", () => process.exit());
  const link = await startLink(Number(port), { host, roundTripMs: Number(roundTripMs) });
  process.on("message", () => process.send?.(link.requests()));
  process.send?.(link.port);
}
