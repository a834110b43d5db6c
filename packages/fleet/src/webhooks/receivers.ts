import { createHash } from "node:crypto";
import * as v from "valibot";
import { stringMap } from "../admission/string-map.ts";
import { isSameJson } from "../db/json.ts";
import { KINDS, type Notice } from "../model/notice.ts";
import { FORMATS, type Format } from "./formats.ts";
import { isSigningSecret } from "./signature.ts";

const names = v.optional(v.array(v.pipe(v.string(), v.minLength(1))));

/**
 * The fields of a receiver that select notices. Their parsed values are part of the receiver's
 * stored name, so a default belongs in `endpointsOf`: one here would orphan pending messages.
 */
export const filters = {
  on: v.optional(v.array(v.picklist(KINDS))),
  namespaces: names,
  schedules: names,
};

/** The notices that a receiver subscribes to. */
export type Wants = v.InferOutput<v.ObjectSchema<typeof filters, undefined>>;

/** Whether a notice passes a receiver's filters. A recovery also counts as the kinds it `ends`. */
export function wants(
  { on, namespaces, schedules }: Wants,
  notice: Notice,
  ends: readonly Notice["type"][],
): boolean {
  const isAmong = (patterns: readonly string[] | undefined, name: string): boolean =>
    patterns?.some((pattern) => {
      const parts = pattern.split("*").map((part) => RegExp.escape(part));
      return new RegExp(`^${parts.join(".*")}$`).test(name);
    }) ?? true;
  return (
    (on?.some((kind) => kind === notice.type || ends.includes(kind)) ?? true) &&
    isAmong(namespaces, notice.namespace) &&
    isAmong(schedules, notice.schedule)
  );
}

/** `fetch` fails every request that sets one of these. */
const TRANSPORT_HEADER = /^(content-length|transfer-encoding|keep-alive|upgrade|expect)$/i;
const SIGNATURE_HEADER = /^webhook-(id|timestamp|signature)$/i;

// Schemas that may see a secret have their own message, because the default one quotes the input.
const headerValue = v.pipe(
  v.string("must be a string"),
  v.regex(/^[\x20-\x7e]+$/, "must be printable ASCII"),
);
const headerName = v.pipe(
  v.string(),
  v.regex(/^[A-Za-z0-9-]+$/, "must be a valid header name"),
  v.check((name) => !TRANSPORT_HEADER.test(name), "is managed by the HTTP client: remove it"),
);
const SECRET_RULE = "must be whsec_ plus 24 to 64 bytes in base64 (openssl rand -base64 32)";
export const signingSecret = v.custom<string>(isSigningSecret, SECRET_RULE);
const secrets = v.custom<string | readonly string[]>((value) => {
  const list = [value].flat();
  return list.length > 0 && list.every(isSigningSecret);
}, `${SECRET_RULE}, or a list of these`);

export const httpUrl = v.pipe(
  v.string(),
  v.check(isHttpUrl, "must be an http or https URL without credentials"),
);

/** One entry of the `notify` setting. */
export const receiver = v.pipe(
  v.strictObject(
    {
      url: httpUrl,
      ...filters,
      headers: v.optional(stringMap(headerName, headerValue), {}),
      format: v.optional(v.picklist(FORMATS)),
      secret: v.optional(secrets),
    },
    ({ expected, message }) => (expected === "Object" ? "must be an object with a url" : message),
  ),
  v.check(
    ({ secret, headers }) =>
      secret === undefined || !Object.keys(headers).some((name) => SIGNATURE_HEADER.test(name)),
    "has a secret, which sets the signature headers: remove them from headers",
  ),
);

export type Receiver = v.InferOutput<typeof receiver>;
export type ReceiverConfig = v.InferInput<typeof receiver>;

/** A receiver with names that are safe to store and to log, as its URL is often a credential. */
export interface Endpoint {
  readonly receiver: Receiver & { readonly format: Format };
  readonly wants: Wants;
  /** The key of its queue, which survives a change of headers, format or secret. */
  readonly name: string;
  /** Identifies it in events, logs and health checks. */
  readonly label: string;
}

/** One endpoint for each distinct receiver, with unique names and labels. */
export function endpointsOf(receivers: readonly Receiver[]): readonly Endpoint[] {
  const endpoints: Endpoint[] = [];
  for (const [index, given] of receivers.entries()) {
    const receiver = { ...given, format: given.format ?? formatOf(given.url) };
    if (endpoints.some((other) => isSameJson(other.receiver, receiver))) continue;
    const { url, headers: _headers, format: _format, secret: _secret, ...wants } = receiver;
    const hash = createHash("sha256")
      .update(JSON.stringify([url, wants]))
      .digest("hex");
    const twins = endpoints.filter(({ name }) => name.startsWith(hash)).length;
    const { host, pathname, search } = new URL(url);
    // Without a path or query, the host is the whole URL.
    const usesHost = pathname + search !== "/" && endpoints.every(({ label }) => label !== host);
    endpoints.push({
      receiver,
      wants,
      name: twins === 0 ? hash : `${hash}-${twins}`,
      label: usesHost ? host : `notify.${index}`,
    });
  }
  return endpoints;
}

/** The webhook addresses of chat services, as host and path. */
const SERVICES: readonly (readonly [Format, RegExp])[] = [
  ["slack", /^hooks\.slack(-gov)?\.com\/services\//],
  ["discord", /^(\w+\.)?discord(app)?\.com\/api\/(v\d+\/)?webhooks\/\d+\/[\w-]+\/?$/],
  // Discord's endpoint for messages in Slack's format.
  ["slack", /^(\w+\.)?discord(app)?\.com\/api\/(v\d+\/)?webhooks\/\d+\/[\w-]+\/slack\/?$/],
  ["teams", /^[^/]+\.(webhook\.office|logic\.azure|api\.powerplatform)\.com\//],
  // Mattermost is self-hosted, so only its id of 26 characters identifies it.
  ["mattermost", /\/hooks\/[a-z0-9]{26}\/?$/],
];

/** The format of the chat service with this address, or else `json`. */
function formatOf(url: string): Format {
  const { hostname, pathname } = new URL(url);
  return SERVICES.find(([, address]) => address.test(hostname + pathname))?.[0] ?? "json";
}

function isHttpUrl(text: string): boolean {
  if (!URL.canParse(text)) return false;
  const { protocol, username, password } = new URL(text);
  return /^https?:$/.test(protocol) && username + password === "";
}
