import type { Trial } from "../features/trial.ts";
import { peerLoader } from "../peers.ts";

type Place = Pick<Trial, "location" | "peersFolder" | "cleanup">;

export interface BossClient {
  insert(queue: string, jobs: readonly object[]): Promise<unknown>;
}

/** Returns an instance that has not connected yet. */
export function create({ location, peersFolder, cleanup }: Place) {
  const { PgBoss } = peerLoader(peersFolder)("pg-boss");
  const boss = new PgBoss({ connectionString: location }).on("error", () => {});
  cleanup.defer(() => boss.stop({ graceful: false }));
  return boss;
}

/** Returns a started instance with the queue `w`. */
export async function client(place: Place) {
  const boss = await create(place).start();
  await boss.createQueue("w");
  return boss;
}
