// Rewrites the bundled tz database: `node scripts/update.ts /usr/share/zoneinfo`.
import { writeFileSync } from "node:fs";
import { brotliCompressSync } from "node:zlib";
import { readZoneFolder } from "../src/zone-folder.ts";

const folder = readZoneFolder(process.argv[2] ?? "");
if (folder === undefined) throw new Error("name a folder that has a tzdata.zi");
let bytes = Buffer.alloc(0);
const ranges: Record<string, readonly number[]> = {};
for (const [name, read] of Object.entries(folder.files())) {
  const file = read();
  if (!bytes.includes(file)) bytes = Buffer.concat([bytes, file]);
  const start = bytes.indexOf(file);
  ranges[name] = [start, start + file.length];
}
const data = {
  source: "IANA Time Zone Database, public domain",
  version: folder.version,
  ranges,
  brotli: brotliCompressSync(bytes).toString("base64"),
};
writeFileSync(new URL("../src/tzdata.json", import.meta.url), JSON.stringify(data));
