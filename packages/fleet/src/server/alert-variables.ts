import * as v from "valibot";
import { StartError } from "../errors/start-error.ts";
import { FORMATS } from "../webhooks/formats.ts";
import { httpUrl, type ReceiverConfig, signingSecret } from "../webhooks/receivers.ts";
import type { ServerConfig } from "./config.ts";

type Variables = Readonly<Record<string, string | undefined>>;

/**
 * The settings with `MESH_NOTIFY_URL`, `MESH_NOTIFY_FORMAT`, `MESH_NOTIFY_SECRET`,
 * `MESH_HEARTBEAT_URL` and `MESH_PUBLIC_URL` applied. The receiver is added to those of `notify`,
 * and an empty variable is unset. Throws a `StartError`, which quotes no value.
 */
export function withAlertVariables(config: ServerConfig, variables: Variables): ServerConfig {
  const { MESH_HEARTBEAT_URL: heartbeatUrl, MESH_PUBLIC_URL: publicUrl } = variables;
  const receiver = receiverOf(variables);
  const { notify = [] } = config;
  return {
    ...config,
    // Anything but a list stays as it is, to be refused with the other settings.
    ...(receiver && Array.isArray(notify) && { notify: [...notify, receiver] }),
    ...(heartbeatUrl && { heartbeatUrl }),
    ...(publicUrl && { publicUrl }),
  };
}

const HELP = "see docs/reference/configuration.md";
const formatName = v.picklist(FORMATS, `must be one of ${FORMATS.join(", ")}`);

function receiverOf(variables: Variables): ReceiverConfig | undefined {
  const read = <T>(name: string, schema: v.GenericSchema<string, T>): T | undefined => {
    if (!variables[name]) return undefined;
    const result = v.safeParse(schema, variables[name]);
    if (result.success) return result.output;
    throw new StartError("config.invalid", `${name} ${result.issues[0].message}`, HELP);
  };
  const url = read("MESH_NOTIFY_URL", httpUrl);
  const format = read("MESH_NOTIFY_FORMAT", formatName);
  const secret = read("MESH_NOTIFY_SECRET", signingSecret);
  if (url !== undefined) return { url, ...(format && { format }), ...(secret && { secret }) };
  if (format === undefined && secret === undefined) return undefined;
  const name = format === undefined ? "MESH_NOTIFY_SECRET" : "MESH_NOTIFY_FORMAT";
  const help = "set MESH_NOTIFY_URL too; a receiver in the file has its own format and secret";
  throw new StartError("config.invalid", `${name} is set without MESH_NOTIFY_URL`, help);
}
