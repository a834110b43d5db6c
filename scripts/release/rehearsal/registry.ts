// A temporary Verdaccio on loopback, and the real release command against it.
import { randomUUID } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { type CommandOptions, run } from "../command.ts";
import { fetchText, freeAddress, startService } from "./services.ts";

export interface Registry {
  readonly url: URL;
  /** Runs `npm run release` against this registry, and returns its output. */
  release(): Promise<string>;
}

/** The registry has no uplink: it serves only what the rehearsal publishes. */
export async function startRegistry({ cwd, env }: Required<CommandOptions>): Promise<Registry> {
  const url = await freeAddress();
  const config = join(cwd, "verdaccio.yaml");
  const settings = {
    storage: "./storage",
    auth: { htpasswd: { file: "./htpasswd", max_users: 1 } },
    packages: { "@mesh/*": { access: "$all", publish: "$authenticated" } },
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
    `//${url.host}/:_authToken=${token}\n@mesh:registry=${url}not/this/one/\n`,
  );
  const args = ["run", "release", "--", "--registry", url.href];
  const kept = Object.entries(env).filter(([name]) => !/^npm_config_userconfig$/i.test(name));
  const publisher = { ...Object.fromEntries(kept), npm_config_userconfig: userconfig };
  return { url, release: () => run("npm", args, { env: publisher }) };
}

async function createUser(registry: URL): Promise<string> {
  const body = await fetchText(new URL("/-/user/org.couchdb.user:rehearsal", registry), {
    method: "PUT",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ name: "rehearsal", password: randomUUID() }),
  });
  return JSON.parse(body).token;
}
