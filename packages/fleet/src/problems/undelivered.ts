import type { Fleet } from "../model/fleet.ts";
import { GRACE_MS, type Problem, since } from "./problem.ts";

/** A receiver that has accepted nothing since an attempt failed. */
export interface FailingReceiver {
  readonly label: string;
  readonly failingSince: number;
  readonly failure: string;
  /** How many of its messages are queued. */
  readonly queued: number;
}

/** Those of this server's receivers that have been failing for at least `graceMs`. */
export async function failingReceivers(
  fleet: Fleet,
  graceMs: number = GRACE_MS,
): Promise<readonly FailingReceiver[]> {
  const { database, scheduler, receivers } = fleet;
  if (receivers.length === 0) return [];
  const rows = await database.exec(
    `select name, failing_since, failure,
        (select count(*) from ${database.table("messages")}
          where receiver = r.name and count > 0) as queued
      from ${database.table("receivers")} r where failing_since <= $1 order by name`,
    [scheduler.now() - graceMs],
  );
  return receivers.flatMap(({ name, label }) => {
    const row = rows.find((one) => one.name === name);
    if (row === undefined) return [];
    const [failingSince, queued] = [Number(row.failing_since), Number(row.queued)];
    return [{ label, failingSince, failure: row.failure as string, queued }];
  });
}

/** These have no notification: the withheld heartbeat reports them. */
export async function undeliveredProblems(fleet: Fleet): Promise<readonly Problem[]> {
  return (await failingReceivers(fleet)).map(({ label, failingSince, failure }) => ({
    key: `undelivered:${label}`,
    attention: {
      kind: "problem",
      condition: "undelivered",
      namespace: "",
      work: `webhook ${label}`,
      message: failure,
      ...since(failingSince),
    },
  }));
}
