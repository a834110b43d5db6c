import { expect, it, onTestFinished } from "vitest";
import { failWith, serviceOn } from "../test/support/dashboard.ts";
import { postgresStore } from "../test/support/internal-stores.ts";
import { startLink } from "../test/support/link.ts";
import { postgresFixture, serverUrl } from "./postgres-fixture.ts";

const KINDS = [
  { ordered: true },
  { rateLimit: { starts: 100, perSeconds: 60 } },
  { queue: "shared" },
  {},
];
const PATHS = ["queue/overview", "queue/retries", "queue/failures", "attention"];
/** A statement takes one round trip, with its transaction and timeouts. */
const REQUESTS_PER_CALL = 1;

/** The requests to PostgreSQL for each path, if every handler has failed and retrying Jobs. */
async function requestsWith(handlers: number): Promise<Record<string, number>> {
  const { newPool, schema } = postgresFixture();
  const names = Array.from({ length: handlers }, (_, i) => `work-${i}`);
  const work = Object.fromEntries(
    names.map((name, i) => [name, { ...KINDS[i % KINDS.length], handler: failWith }]),
  );
  const options = { work, queues: { shared: { ordered: true } }, redact: ["password"] };
  const { scheduler, enqueue, connect, get, clock } = await serviceOn(
    (now) => postgresStore(newPool(), { schema, now }),
    options,
  );
  const backoff = { kind: "Constant", delaySeconds: 600 } as const;
  for (const backoffLimit of [0, 1, 1]) {
    await enqueue(handlers, (i) => {
      const job = { work: `work-${i}`, group: `group-${i}`, input: { error: "down" } };
      return { ...job, backoffLimit, backoff };
    });
  }
  await scheduler.runDue({ concurrency: 50 });

  const url = new URL(serverUrl);
  const link = await startLink(Number(url.port), { host: url.hostname, roundTripMs: 0 });
  onTestFinished(link.stop);
  url.host = `127.0.0.1:${link.port}`;
  const pool = newPool({ connectionString: url.href, max: 1 });
  const reader = connect({ store: postgresStore(pool, { schema, now: () => clock.now }) } as never);
  await reader.counts();
  const counts: Record<string, number> = {};
  for (const path of PATHS) {
    const before = link.requests();
    await get(path, {}, reader);
    counts[path] = link.requests() - before;
  }
  return counts;
}

it("the requests of a view do not grow with the number of handlers", async () => {
  const [few, many] = [await requestsWith(4), await requestsWith(100)];
  for (const path of PATHS) {
    expect(few[path], path).toBeLessThan(17 * REQUESTS_PER_CALL);
    // The failures of 100 handlers fill a first page.
    expect([0, REQUESTS_PER_CALL], path).toContain(Number(many[path]) - Number(few[path]));
  }
});
