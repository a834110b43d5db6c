import { readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { Shell } from "../src/machine.ts";
import { execute } from "../src/service-process.ts";

// What an operator does with docs/fleet/install.md. The commands come from the packed manual.

const root = fileURLToPath(new URL("../../..", import.meta.url));

export const SERVER_NAME = "mesh.example.org";
export const OPERATOR_TOKEN = "the-operator-token-of-the-lab";

/** Returns the code blocks of a section of the guide, or of another page in docs/fleet. */
export type Guide = (heading: string, page?: string) => readonly string[];

/**
 * Packs the packages and installs them with the guide's command, into the folder that machines
 * mount as /usr/local: they cannot reach a registry themselves.
 */
export async function installPrograms(folder: string): Promise<{ prefix: string; guide: Guide }> {
  const prefix = join(folder, "local");
  const pack = ["scripts/release/pack.ts", join(folder, "tarballs")];
  await execute(process.execPath, pack, { cwd: root });
  const [install = ""] = readGuide()("Install the programs");
  const command = install
    .replace(/^sudo /, "")
    .replace(" /usr/local ", ' "$1/local" ')
    .replace(/ @([\w-]+)\/(\w+)/g, (_, scope, name) => ` "$1"/tarballs/${scope}-${name}-*.tgz`);
  // The prefix and the three packages.
  if (command.split("$1").length !== 5) throw new Error(`cannot redirect the command ${install}`);
  const faster = "--prefer-offline --ignore-scripts --no-audit --no-fund";
  await execute("bash", ["-c", `${command.trim()} ${faster}`, "bash", folder], { cwd: folder });
  return { prefix, guide: readGuide(join(prefix, "lib/node_modules/@mesh/cli")) };
}

/** Starts the server on loopback, as the guide does first. */
export async function installServer(machine: Shell, guide: Guide): Promise<void> {
  const [install = ""] = guide("Start the server");
  await machine.write("/opt/editor", `sed -i 's/^MESH_OPERATOR_TOKEN=/&${OPERATOR_TOKEN}/' "$@"`);
  await machine.run(install, { SUDO_EDITOR: "/bin/sh /opt/editor" });
}

/** Opens the server to the network, with a certificate of a new authority, which it returns. */
export async function enableTls(machine: Shell, guide: Guide): Promise<string> {
  const [settings = "", install = ""] = guide("TLS");
  const certify = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes";
  await machine.run(`
    ${certify} -subj /CN=lab -keyout ca.key -out ca.pem
    ${certify} -subj /CN=server -keyout server.key -out server.pem -CA ca.pem -CAkey ca.key \
      -addext subjectAltName=DNS:${SERVER_NAME} -addext basicConstraints=CA:FALSE`);
  await machine.run('printf %s "$SETTINGS" >>/etc/mesh/server.env', { SETTINGS: settings });
  await machine.run(install);
  return machine.run("cat ca.pem");
}

/** Follows a section that adds a node, with `edit` applied to its configuration file. */
export async function installAgent(
  machine: Shell,
  [config = "", install = ""]: readonly string[],
  edit: (config: string) => string,
): Promise<void> {
  await machine.write("/root/agent.yaml", edit(config));
  await machine.run(install);
}

/** Reads the manual of a packed package, or that of the repository. */
export function readGuide(folder: string = root): Guide {
  return (heading, page = "install.md") => {
    const sections = readFileSync(join(folder, "docs/fleet", page), "utf8").split(/^###? /m);
    const section = sections.find((text) => text.startsWith(`${heading}\n`));
    if (section === undefined) throw new Error(`${page} has no section ${heading}`);
    return [...section.matchAll(/^```\w+\n(.*?)^```/gms)].map(([, code = ""]) => code);
  };
}
