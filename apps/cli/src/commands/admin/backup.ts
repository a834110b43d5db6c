import { createWriteStream } from "node:fs";
import { rename, rm } from "node:fs/promises";
import { resolve } from "node:path";
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { ApiError, type ErrorAnswer, LinkError } from "@mesh/protocol";
import type { Command } from "commander";
import { cannot } from "../../errors/command-error.ts";
import { examples } from "../../output/help.ts";
import { contextOf, show } from "../../runtime/command-context.ts";
import type { Surroundings } from "../../runtime/surroundings.ts";

/** `mesh backup FILE`: the server's whole state, as it is at one moment, while it works. */
export function addBackupCommand(program: Command, surroundings: Surroundings): void {
  program
    .command("backup")
    .description("Take an online backup of the server, including secrets")
    .argument("<file>", "output file; an existing file is replaced on success")
    .addHelpText("after", "\nTo restore it, stop the server: mesh-server restore FILE")
    .addHelpText("after", examples("mesh backup mesh.db"))
    .action(async (file: string, _: unknown, command: Command) => {
      const context = contextOf(command, surroundings);
      const { serverUrl, headers } = context;
      const url = `${serverUrl.replace(/\/+$/, "")}/v1/backup`;
      const response = await surroundings.fetch(url, { headers }).catch((cause: unknown) => {
        throw new LinkError(serverUrl, cause);
      });
      if (!response.ok || response.body === null) {
        const errorBody = (await response.json().catch(() => undefined)) as ErrorAnswer | undefined;
        const none = {
          code: "http.status",
          message: `the server returned HTTP ${response.status}`,
        };
        throw new ApiError(response.status, errorBody?.error ?? none);
      }
      const path = resolve(surroundings.workingDirectory, file);
      const bytes = await save(response.body, path).catch((error: Error) => {
        throw cannot("backup.failed", `${file} was not written: ${error.message}`);
      });
      show(context, { file: path, bytes }, () => [`backup written to ${file}: ${bytes} bytes`]);
    });
}

/** The file appears under its name only when all of it is on the disk. */
async function save(body: NonNullable<Response["body"]>, path: string): Promise<number> {
  const part = `${path}.part`;
  try {
    // An existing file would keep its mode.
    await rm(part, { force: true });
    const target = createWriteStream(part, { flags: "wx", mode: 0o600, flush: true });
    await pipeline(Readable.fromWeb(body as Parameters<typeof Readable.fromWeb>[0]), target);
    await rename(part, path);
    return target.bytesWritten;
  } finally {
    await rm(part, { force: true });
  }
}
