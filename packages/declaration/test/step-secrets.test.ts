import { describe, expect, it } from "vitest";
import { contentHash } from "../src/host/content-hash.ts";
import {
  checkBound,
  type HostBound,
  type ModuleManifest,
  renderDeclaration,
  safeParseManifest,
} from "../src/index.ts";

const image = `docker.io/library/busybox@sha256:${"0123456789abcdef".repeat(4)}`;
const schedule = "0 3 * * *";
const token = { name: "tracker", env: "TOKEN" };
const moduleWith = (fields: object) =>
  ({
    kind: "Module",
    module: "shop",
    version: 1,
    resources: [{ type: "container", name: "poll", image, ...fields }],
  }) as ModuleManifest;
const declared = (fields: object) =>
  renderDeclaration([moduleWith(fields)], { node: "a", generation: 1 });
const hashOf = (fields: object) => declared(fields).modules[0]?.resources[0]?.hash;

function errorsOf(fields: object) {
  const parsed = safeParseManifest(moduleWith(fields));
  return parsed.ok ? [] : parsed.diagnostics;
}

describe("the secrets of a step", () => {
  it.each([{ schedule }, { "run-once": true }])("are allowed with %o", (kind) => {
    expect(errorsOf({ ...kind, secrets: [token] })).toEqual([]);
  });

  it.each([
    [{ secrets: [token] }, "secrets", "a service cannot have secrets"],
    [{ schedule, secrets: [{ ...token, file: "a" }] }, "secrets/0/file", "only as variables"],
    [{ schedule, secrets: [{ name: "tracker" }] }, "secrets/0", "env"],
    [{ schedule, secrets: [{ ...token, name: "a/b" }] }, "secrets/0/name", "a secret's name"],
    [{ schedule, secrets: [{ ...token, env: "MESH_A" }] }, "secrets/0/env", "set by the host"],
    [{ schedule, secrets: [token], environment: { TOKEN: "a" } }, "secrets/0/env", "by both"],
  ])("refuses %j", (fields, place, message) => {
    expect(errorsOf(fields)).toMatchObject([
      {
        pointer: expect.stringContaining(`/resources/0/${place}`),
        message: expect.stringContaining(message),
      },
    ]);
  });

  it("change no hash if there are none, or if the default key is written out", () => {
    const plain = { account: "mesh-shop", environment: {}, volumes: [], resources: {} };
    const content = { type: "container", name: "poll", image, ...plain, "run-once": false };
    expect(hashOf({ schedule })).toBe(contentHash({ ...content, schedule }));
    expect(hashOf({ schedule, secrets: [] })).toBe(hashOf({ schedule }));
    const withKey = hashOf({ schedule, secrets: [{ ...token, key: "value" }] });
    expect(hashOf({ schedule, secrets: [token] })).toBe(withKey);
  });

  it("are checked again by the host", () => {
    const sizes = { declarationBytes: 1e6, resources: 9, schedules: 9, fileBytes: 9 };
    const bound: HostBound = {
      roots: ["/var/lib/mesh"],
      accountRange: { first: 1000, last: 2000 },
      rawExec: false,
      maximum: { ...sizes, memory: 1e9, cpu: 1000, pids: 9 },
    };
    const codesOf = (fields: object) => checkBound(declared(fields), bound).map(({ code }) => code);
    expect(codesOf({ schedule, secrets: [token] })).toEqual([]);
    expect(codesOf({ secrets: [token] })).toEqual(["secret.service"]);
    expect(codesOf({ schedule, secrets: [{ ...token, env: "MESH_A" }] })).toEqual(["env.reserved"]);
  });
});

it.each([
  "timezone",
  "timeZone",
  "concurrencyPolicy",
  "missed",
  "suspend",
  "startingDeadlineSeconds",
  "activeDeadlineSeconds",
  "backoffLimit",
  "retries",
  "timeout",
  "deadline",
])("%s in a step is refused as a CronJob's", (field) => {
  expect(errorsOf({ schedule, [field]: 1 })).toMatchObject([
    {
      message: expect.stringContaining("not to a module's step"),
      help: expect.stringContaining("only a CronJob has it"),
    },
  ]);
});
