import { brotliDecompressSync } from "node:zlib";
import { engineZones, type ZoneSource } from "@mesh/cron";
import { type TzifFiles, tzifZones } from "@mesh/cron/tzif";
import bundled from "./tzdata.json" with { type: "json" };
import { readZoneFolder } from "./zone-folder.ts";

let loaded: ZoneSource | undefined;

/** `systemZones()`, called once per process, when the data or its version is first needed. */
export const lazySystemZones: ZoneSource = {
  get version() {
    return load().version;
  },
  zoneNames: () => load().zoneNames(),
  findZone: (name) => load().findZone(name),
  zoneOffsets: (name, window) => load().zoneOffsets(name, window),
};

/** The newest of three releases of the tz database: Node's, the system's and the bundled one. */
export function systemZones({
  folder = process.env.TZDIR || "/usr/share/zoneinfo",
  engineVersion = process.versions.tz ?? "",
}: {
  readonly folder?: string | undefined;
  readonly engineVersion?: string | undefined;
} = {}): ZoneSource {
  const system = readZoneFolder(folder);
  const { version, files } =
    system !== undefined && system.version > bundled.version
      ? system
      : { version: bundled.version, files: bundledFiles };
  const engine = engineZones({ version: engineVersion });
  if (engineVersion >= version) return engine;
  const zones = tzifZones(files(), { version });
  // Stored schedules may use a name that only the engine still knows.
  const sourceOf = (name: string): ZoneSource => (zones.findZone(name) ? zones : engine);
  return {
    version,
    zoneNames: zones.zoneNames,
    findZone: (name) => sourceOf(name).findZone(name),
    zoneOffsets: (name, window) => sourceOf(name).zoneOffsets(name, window),
  };
}

/**
 * A warning if this release of the tz database is probably outdated at `now`: from July of the
 * following year on. Several releases appear every year.
 */
export function staleZonesWarning(
  { version }: Pick<ZoneSource, "version">,
  now: number,
): { readonly message: string; readonly help: string } | undefined {
  if (!(now >= Date.UTC(Number.parseInt(version, 10) + 1, 6))) return undefined;
  return {
    message: `the time zone data (${version}) is stale, so local times may be wrong`,
    help: "update the system's tzdata package, Node.js or Mesh, and restart",
  };
}

function load(): ZoneSource {
  loaded ??= systemZones();
  return loaded;
}

function bundledFiles(): TzifFiles {
  let bytes: Buffer | undefined;
  const files: Record<string, () => Uint8Array> = {};
  for (const name of Object.keys(bundled.ranges) as (keyof typeof bundled.ranges)[]) {
    files[name] = () => {
      bytes ??= brotliDecompressSync(Buffer.from(bundled.brotli, "base64"));
      return bytes.subarray(...bundled.ranges[name]);
    };
  }
  return files;
}
