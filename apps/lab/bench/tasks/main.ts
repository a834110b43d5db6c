import type { Sample } from "../base/stopwatch.ts";
import { drainWatched, seedIncident, timeViews } from "./dashboard.ts";
import { enqueueInBulk, produceOnSignal } from "./enqueue.ts";
import { fanOut } from "./fan-out.ts";
import { seedExpired, seedObstacle } from "./obstacles.ts";
import { timeQueries } from "./queries.ts";
import { serve } from "./serve.ts";
import { produceSteadily, type SteadyRun, serveSteadily } from "./steady.ts";
import type { Assignment } from "./task.ts";
import { commitTransactions } from "./transactions.ts";
import { work } from "./work.ts";

function perform({ task, ...rest }: Assignment): Promise<Sample | SteadyRun | undefined> {
  switch (task.kind) {
    case "bulk":
      return enqueueInBulk({ ...rest, task });
    case "produce":
      return produceOnSignal({ ...rest, task });
    case "queries":
      return timeQueries(rest.target);
    case "incident":
      return seedIncident(rest.target, task.jobs);
    case "views":
      return timeViews(rest.target);
    case "watched":
      return drainWatched(rest.target, task.jobs);
    case "work":
      return work({ ...rest, task });
    case "fan-out":
      return fanOut({ ...rest, task });
    case "serve":
      return serve({ ...rest, task });
    case "steady":
      return produceSteadily({ ...rest, task });
    case "steady-serve":
      return serveSteadily({ ...rest, task });
    case "obstacle":
      return seedObstacle(rest.target, task, task.obstacle);
    case "expired":
      return seedExpired(rest.target, task.jobs);
    case "transactions":
      return commitTransactions({ ...rest, task });
  }
}

process.on("disconnect", () => process.exit(1));
const sample = await perform(JSON.parse(process.argv[2] ?? ""));
// A peer that was cut off is still working, so exit without a graceful shutdown.
process.stdout.write(sample ? `${JSON.stringify(sample)}\n` : "", () => process.exit(0));
