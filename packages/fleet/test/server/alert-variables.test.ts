import { readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { withAlertVariables } from "../../src/server/alert-variables.ts";
import { checkConfig } from "../../src/server/config.ts";
import { endpointsOf } from "../../src/webhooks/receivers.ts";

const base = { dataDir: "/d", dev: true };
const SECRET = `whsec_${Buffer.alloc(32, 1).toString("base64")}`;
const URL_ = "https://example.org/hook";
const NAMES = ["NOTIFY_URL", "NOTIFY_FORMAT", "NOTIFY_SECRET", "HEARTBEAT_URL", "PUBLIC_URL"].map(
  (name) => `MESH_${name}`,
);
const settingsOf = (variables: Record<string, string>, file = {}) =>
  checkConfig(withAlertVariables({ ...base, ...file }, variables));

describe("the variables for alerts", () => {
  it.each([
    ["https://hooks.slack.com/services/T0/B0/x", "slack"],
    ["https://hooks.slack.com/triggers/T0/1/x", "json"],
    ["https://discord.com/api/webhooks/12/a-B_c?thread_id=3", "discord"],
    ["https://canary.discordapp.com/api/v10/webhooks/12/a", "discord"],
    ["https://firm.webhook.office.com/webhookb2/a", "teams"],
    ["https://prod-1.westus.logic.azure.com:443/workflows/a?sig=b", "teams"],
    ["https://a.b.environment.api.powerplatform.com/powerautomate/a", "teams"],
    [`https://chat.example.org/hooks/${"a1".repeat(13)}`, "mattermost"],
    ["https://example.org/hooks.slack.com/services/a", "json"],
    ["https://discord.com/api/webhooks/12/a/slack", "slack"],
  ])("give %s the format %s, as the file does", (url, format) => {
    const [variables, file] = [{ MESH_NOTIFY_URL: url }, { notify: [{ url }] }];
    const both = settingsOf(variables, { notify: [{ url, format }] });
    for (const { notify } of [settingsOf(variables), settingsOf({}, file), both]) {
      expect(endpointsOf(notify).map(({ receiver }) => receiver.format)).toEqual([format]);
    }
  });

  it("add a receiver to those of the file, and override its addresses", () => {
    const file = {
      notify: [{ url: `${URL_}/1` }],
      publicUrl: "http://a",
      heartbeatUrl: "http://a",
    };
    const variables = {
      MESH_NOTIFY_URL: URL_,
      MESH_NOTIFY_FORMAT: "teams",
      MESH_NOTIFY_SECRET: SECRET,
      MESH_PUBLIC_URL: "http://b",
      MESH_HEARTBEAT_URL: "http://c",
    };
    expect(settingsOf(variables, file)).toMatchObject({
      notify: [{ url: `${URL_}/1` }, { url: URL_, format: "teams", secret: SECRET }],
      publicUrl: "http://b",
      heartbeatUrl: "http://c",
    });
  });

  it("are unset when empty", () => {
    const empty = Object.fromEntries(NAMES.map((name) => [name, ""]));
    expect(withAlertVariables(base, empty)).toEqual(base);
  });

  it.each([
    ["MESH_NOTIFY_URL must be an http", { MESH_NOTIFY_URL: "example.org/private" }],
    ["without credentials", { MESH_NOTIFY_URL: "https://a:private@example.org" }],
    ["MESH_NOTIFY_FORMAT must be one of", { MESH_NOTIFY_URL: URL_, MESH_NOTIFY_FORMAT: "private" }],
    ["MESH_NOTIFY_SECRET must be whsec_", { MESH_NOTIFY_URL: URL_, MESH_NOTIFY_SECRET: "private" }],
    ["MESH_NOTIFY_FORMAT is set without", { MESH_NOTIFY_FORMAT: "slack" }],
    ["MESH_NOTIFY_SECRET is set without", { MESH_NOTIFY_SECRET: SECRET }],
    ["(MESH_HEARTBEAT_URL): must be an http", { MESH_HEARTBEAT_URL: "ftp://a/private" }],
    ["(MESH_PUBLIC_URL): must be an http", { MESH_PUBLIC_URL: "private:7373" }],
    ["(MESH_PUBLIC_URL): must have no query", { MESH_PUBLIC_URL: "http://private/#/jobs" }],
  ])("are refused without their value: %s", (message, variables) => {
    expect(() => settingsOf(variables)).toThrow(message);
    expect(() => settingsOf(variables)).not.toThrow("private");
  });

  it.each(NAMES)("include %s in the shipped compose file and the unit's environment", (name) => {
    const read = (file: string): string =>
      readFileSync(new URL(`../../../../docs/operate/${file}`, import.meta.url), "utf8");
    expect(read("compose.yaml")).toContain(`${name}: \${${name}:-}`);
    expect(read("server.env")).toContain(`\n#${name}=`);
  });
});
