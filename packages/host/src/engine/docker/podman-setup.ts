import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { HOST_LABEL } from "../labels.ts";
import { query } from "./connection.ts";

// Decides whether this installation of Podman records each stop of a container.

/** Podman's own API, which every version since 4 serves under this prefix. */
export const LIBPOD = "/v4.0.0/libpod";
/** These versions do not report the flag `StoppedByUser`. */
const BEFORE_4_7 = /^([0-3]|4\.[0-6])\./;

export interface PodmanSetup {
  readonly socketPath: string;
  readonly version: string;
  /** Replaces /etc/systemd. */
  readonly systemdFolder?: string | undefined;
}

export interface SetupWarning {
  readonly message: string;
  readonly help: string;
}

/**
 * Since version 5.8.2, `podman-restart.service` stops containers without setting the flag, unless
 * it has Mesh's drop-in. Earlier versions need the drop-in too, because Podman can be upgraded
 * under a running container.
 */
export async function recordsStops(setup: PodmanSetup): Promise<boolean> {
  return !BEFORE_4_7.test(setup.version) && (await missingDropIns(setup)).length === 0;
}

/** Whether only events could show a `podman kill`, and they are off. */
export async function hidesKills({ socketPath, version }: PodmanSetup): Promise<boolean> {
  if (!BEFORE_4_7.test(version)) return false;
  type Info = { readonly host?: { readonly eventLogger?: string } };
  const [info] = await query<Info>({ socketPath }, `${LIBPOD}/info`);
  return info?.host?.eventLogger === "none";
}

/** Says what this installation does not record, what that means for Jobs, and how to fix it. */
export async function setupWarnings(setup: PodmanSetup): Promise<SetupWarning[]> {
  const warnings: SetupWarning[] = [];
  const effect = "while the agent is down, a stop kills a Job without its stop signal";
  if (BEFORE_4_7.test(setup.version)) {
    const message = `Podman ${setup.version} does not record stops: ${effect}`;
    warnings.push({ message, help: "use Podman 4.7 or later, and restart the agent" });
  }
  const missing = await missingDropIns(setup);
  if (missing.length > 0) {
    const steps = `it installs ${missing.join(" and ")}, and reloads systemd`;
    warnings.push({
      message: `podman-restart.service lacks Mesh's drop-in: ${effect}`,
      help: `follow "Prepare Podman" in docs/fleet/install.md: ${steps}`,
    });
  }
  if (await hidesKills(setup).catch(() => false)) {
    warnings.push({
      message:
        "Podman's events are off: a Job that exits with 0 after `podman kill` counts as a success",
      help: 'set events_logger = "file" in containers.conf, or use Podman 4.7 or later',
    });
  }
  return warnings;
}

/** Both the system's systemd and root's own can run the unit against root's containers. */
async function missingDropIns({ systemdFolder = "/etc/systemd" }: PodmanSetup): Promise<string[]> {
  const missing: string[] = [];
  for (const scope of ["system", "user"]) {
    const path = join(systemdFolder, scope, "podman-restart.service.d/mesh.conf");
    const text = await readFile(path, "utf8").catch(() => "");
    if (!text.includes(`--filter label!=${HOST_LABEL}`)) missing.push(path);
  }
  return missing;
}
