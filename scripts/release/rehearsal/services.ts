// The background processes of a rehearsal.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import type { CommandOptions } from "../command.ts";

export interface Service {
  /** Polls until `probe` resolves; rejects with the service's output if it exits or times out. */
  waitFor(probe: () => Promise<unknown>): Promise<void>;
  /** Its stdout and stderr so far. */
  output(): string;
  /** Sends SIGTERM, and resolves to its exit code, or to null if a signal ended it. */
  terminate(): Promise<number | null>;
  stop(): Promise<void>;
}

const TIMEOUT_MS = 120_000;
const running = new Set<Service>();

export function startService(
  command: string,
  args: readonly string[],
  options: CommandOptions,
): Service {
  // In its own process group, so that stopping npx also stops the program that it started.
  const child = spawn(command, args, { ...options, detached: true });
  let output = "";
  const record = (chunk: unknown): void => {
    output += String(chunk);
  };
  child.stdout.on("data", record);
  child.stderr.on("data", record);
  child.on("error", record);
  const closed = new Promise((resolve) => child.once("close", resolve));
  const service: Service = {
    async waitFor(probe) {
      const deadline = Date.now() + TIMEOUT_MS;
      let lastError: unknown;
      while (running.has(service) && Date.now() < deadline) {
        try {
          await probe();
          return;
        } catch (error) {
          lastError = error;
          await sleep(200);
        }
      }
      throw new Error(`${command} ${args.join(" ")}: ${lastError}\n${output}`);
    },
    output: () => output,
    async terminate() {
      child.kill("SIGTERM");
      await Promise.race([closed, sleep(TIMEOUT_MS, undefined, { ref: false })]);
      await service.stop();
      return child.exitCode;
    },
    async stop() {
      if (running.delete(service) && child.pid !== undefined) process.kill(-child.pid, "SIGKILL");
      await closed;
    },
  };
  running.add(service);
  child.once("close", () => running.delete(service));
  return service;
}

export async function stopServices(): Promise<void> {
  await Promise.all([...running].map((service) => service.stop()));
}

/** The URL of a free port on loopback. */
export async function freeAddress(): Promise<URL> {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  await once(server.close(), "close");
  return new URL(`http://127.0.0.1:${port}`);
}

export async function fetchText(url: URL, init: RequestInit = {}): Promise<string> {
  const response = await fetch(url, { signal: AbortSignal.timeout(TIMEOUT_MS), ...init });
  if (!response.ok) throw new Error(`${url} returned ${response.status}`);
  return response.text();
}
