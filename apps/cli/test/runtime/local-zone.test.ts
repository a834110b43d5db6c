import { mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { systemZones } from "@mesh/zones";
import { afterAll, expect, it } from "vitest";
import { localZoneOf } from "../../src/runtime/local-zone.ts";

const zones = systemZones();
const folder = mkdtempSync(join(tmpdir(), "mesh-zone-"));
afterAll(() => rmSync(folder, { recursive: true }));
const link = join(folder, "localtime");
symlinkSync("../usr/share/zoneinfo/Asia/Tokyo", link);
const ofIntl = new Intl.DateTimeFormat().resolvedOptions().timeZone;

it.each([
  ["Europe/Belgrade", "Europe/Belgrade"],
  ["Etc/UTC", "UTC"],
  [undefined, "Asia/Tokyo"],
  ["CET-1CEST,M3.5.0,M10.5.0/3", ofIntl],
  ["Europe/Atlantis", ofIntl],
])("with TZ=%s and a link to Tokyo, the local zone is %s", (TZ, expected) => {
  expect(localZoneOf(zones, { TZ }, link)).toBe(expected);
});

it("without TZ and a link, Intl decides", () => {
  expect(localZoneOf(zones, {}, join(folder, "absent"))).toBe(ofIntl);
});
