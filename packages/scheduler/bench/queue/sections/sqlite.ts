import type { Section } from "../measure.ts";
import { install, SQLITE_VERSIONS } from "../peers.ts";
import { formatNumber } from "../report.ts";
import { compare, ROWS as POSTGRES_ROWS } from "./throughput.ts";

const MESH = "mesh-sqlite";
const LIBRARIES = [MESH, "liteque", "plainjob"];

/** A peer's producer starves its worker, so a cutoff would count almost none of the work done. */
const PEER_SHARE = 0.05;

const ROWS = POSTGRES_ROWS.filter(({ work }) => !work.handlers && !work.holdsSnapshot).map(
  (row) => ({
    ...row,
    name: `sqlite-${row.name}`,
    ...(row.work.producer && { peerShare: PEER_SHARE }),
  }),
);

export const sqlite: Section = {
  name: "sqlite",
  title: "SQLite",
  workloads: ROWS.map(({ name }) => name),
  libraries: LIBRARIES,
  async run(bench) {
    const libraries = LIBRARIES.filter((name) => bench.libraries.includes(name));
    if (libraries.some((name) => name !== MESH)) install(bench.peersFolder, SQLITE_VERSIONS);
    const { figures, settings } = await compare(bench, ROWS, libraries, MESH);
    return [
      figures,
      "",
      `A run has ${formatNumber(bench.jobs)} Jobs, and otherwise follows [Throughput](#throughput).`,
      `With a producer, the peers run ${PEER_SHARE * 100} % of them and are not cut off.`,
      "All libraries use a write-ahead log and sync every commit, which the peers do not by default.",
      "liteque has no bulk call, so its single calls share a transaction in that row.",
      "",
      settings,
    ];
  },
};
