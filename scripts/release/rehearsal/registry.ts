// A temporary Verdaccio on loopback, with a user who may publish.
import { randomUUID } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { CommandOptions } from "../command.ts";
import { fetchText, freeAddress, startService } from "./services.ts";

export interface Registry {
  readonly url: URL;
  readonly scope: string;
  /** An npm configuration file with the user's token, as `npm login` would leave it. */
  readonly userconfig: string;
}

/** The registry has no uplink: it serves only what the rehearsal publishes. */
export async function startRegistry(
  { cwd, env }: Required<CommandOptions>,
  scope: string,
): Promise<Registry> {
  const url = await freeAddress();
  const config = join(cwd, "verdaccio.yaml");
  const settings = {
    storage: "./storage",
    auth: { htpasswd: { file: "./htpasswd", max_users: 1 } },
    packages: { [`${scope}/*`]: { access: "$all", publish: "$authenticated" } },
    web: { enable: false },
    log: { type: "stdout", level: "warn" },
  };
  writeFileSync(config, JSON.stringify(settings));
  const service = startService("verdaccio", ["--config", config, "--listen", url.host], {
    cwd,
    env,
  });
  await service.waitFor(() => fetchText(new URL("/-/ping", url)));

  // This replaces the user's npm configuration and tokens. It points the scope at a path where
  // publishing fails, which shows that the release's --registry takes precedence.
  const userconfig = join(cwd, "publisher.npmrc");
  const token = await createUser(url);
  writeFileSync(
    userconfig,
    `//${url.host}/:_authToken=${token}\n${scope}:registry=${url}not/this/one/\n`,
  );
  return { url, scope, userconfig };
}

async function createUser(registry: URL): Promise<string> {
  const body = await fetchText(new URL("/-/user/org.couchdb.user:rehearsal", registry), {
    method: "PUT",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ name: "rehearsal", password: randomUUID() }),
  });
  return JSON.parse(body).token;
}
