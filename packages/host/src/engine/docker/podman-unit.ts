import { execFile } from "node:child_process";
import { promisify } from "node:util";

// Since Podman 5.8, its systemd unit stops all containers without a record, with `stop --service`.
// Debian enables that unit and restarts it at each upgrade. Only systemd knows when that was.

const SHOW = [
  "show",
  "podman-restart.service",
  "--property=ExecStop,ActiveExitTimestamp",
  "--timestamp=us+utc",
];
const TIMEOUT_MS = 10_000;

/** When the unit of the Podman at this socket last began to stop all containers, if it has. */
export async function unitStoppedAt(socketPath: string): Promise<number | undefined> {
  const [userFolder] = /^\/run\/user\/\d+(?=\/)/.exec(socketPath) ?? [];
  const args = userFolder === undefined ? SHOW : ["--user", ...SHOW];
  const env = { ...process.env, ...(userFolder && { XDG_RUNTIME_DIR: userFolder }) };
  const asking = promisify(execFile)("systemctl", args, { env, timeout: TIMEOUT_MS });
  // A machine without systemd has no such unit.
  const { stdout } = await asking.catch(() => ({ stdout: "" }));
  if (!/^ExecStop=.* --service /m.test(stdout)) return undefined;
  const [, date, time] = /^ActiveExitTimestamp=\S+ (\S+) (\S+) UTC$/m.exec(stdout) ?? [];
  return date === undefined ? undefined : Date.parse(`${date}T${time}Z`);
}
