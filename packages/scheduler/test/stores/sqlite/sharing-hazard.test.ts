import { expect, it } from "vitest";
import { hasWalResetBug, hazardOf } from "../../../src/stores/sqlite/sharing.ts";

it.each(["3.7.0", "3.44.5", "3.45.0", "3.49.9", "3.50.6", "3.51.0", "3.51.2"])(
  "SQLite %s has the WAL-reset bug",
  (version) => expect(hasWalResetBug(version)).toBe(true),
);

it.each(["3.44.6", "3.50.7", "3.50.10", "3.51.3", "3.52.0", "3.100.0", "4.0.0"])(
  "SQLite %s has the fix",
  (version) => expect(hasWalResetBug(version)).toBe(false),
);

it.each([
  ["NFS", 0x6969, false],
  ["CIFS", 0xff534d42, false],
  ["ext4", 0xef53, true],
  ["overlayfs", 0x794c7630, true],
])("processes may share a file on %s (%i): %s", (_, type, mayShare) => {
  expect(hazardOf("3.53.1", type) === undefined).toBe(mayShare);
});
