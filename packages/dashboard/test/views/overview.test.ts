import { registerHooks } from "node:module";
import type { Backlog, GroupLoad, HandlerOverview } from "@mesh/views";
import { h } from "preact";
import { render } from "preact-render-to-string";
import { expect, it } from "vitest";
import { elementsOf, regionOf, textOf } from "../support/markup.ts";

const { AllHandlers, OneHandler } = await importView();

const asOf = "2027-01-06T08:00:00.000Z";
const COUNTS = { pending: 0, running: 0, succeeded: 0, failed: 0, cancelled: 0 };
const BACKLOG: Backlog = { queued: 0, waiting: 0, causes: [], isEstimate: false, summary: "" };

const groupOf = (name: string, queued: number, running = 0): GroupLoad => ({
  group: { namespace: "default", name },
  queued,
  waiting: 0,
  running,
});

const handlerOf = (work: string, fields: Partial<HandlerOverview> = {}): HandlerOverview => ({
  work,
  counts: COUNTS,
  backlog: BACKLOG,
  queue: { name: work, handlers: [work], handlerCount: 1, limits: {} },
  limits: [],
  groups: [],
  pauses: [],
  workers: 1,
  lastHour: { succeeded: 0, failed: 0, retried: 0 },
  ...fields,
});

/** The Overview and the page of `handler`, beside which there is an idle handler. */
function pagesOf(handler: HandlerOverview): { readonly all: string; readonly one: string } {
  const { counts, backlog } = handler;
  const overview = { asOf, counts, backlog, handlers: [handler, handlerOf("mail")] };
  return {
    all: render(h(AllHandlers, { overview, search: "", onSearch() {} })),
    one: render(h(OneHandler, { handler, asOf })),
  };
}

it("the group with most of a backlog is named, although only small ones are at their limit", () => {
  const groups = [groupOf("acme", 90), groupOf("tenant-1", 6, 1), groupOf("tenant-2", 4, 1)];
  const causes = [
    { reason: "globalLimit", count: 90, work: "sync", text: "90 at sync's limit" },
    ...groups.slice(1).map(({ group, queued }) => ({
      reason: "groupLimit",
      count: queued,
      work: "sync",
      group,
      text: `${queued} at group ${group.name}'s limit`,
    })),
  ];
  const { all, one } = pagesOf(
    handlerOf("sync", {
      counts: { ...COUNTS, pending: 100, running: 2 },
      backlog: { ...BACKLOG, queued: 100, causes },
      limits: [
        { kind: "global", limit: 2, used: 2 },
        { kind: "perGroup", limit: 1, used: 1 },
      ],
      groups,
    }),
  );
  const share = "Group acme has 90 of the 100 queued Jobs";
  expect(textOf(regionOf(all, "Backlog"))).toContain(`${share} of sync.`);
  expect(textOf(regionOf(all, "Handlers"))).toContain(share);
  expect(textOf(regionOf(one, "Backlog"))).toContain(share);
});

it("lost Jobs are counted apart from running ones", () => {
  const { all } = pagesOf(handlerOf("sync", { counts: { ...COUNTS, running: 2 }, lost: 2 }));
  expect(textOf(regionOf(all, "Totals"))).toContain("Running 0 2 lost");
  const cells = elementsOf(regionOf(all, "Handlers"), "td", 'data-label="Running"');
  expect(cells.map(textOf)).toEqual(["0 2 lost", "0"]);
});

it("an estimated backlog is marked in its card, its handler's row and its groups", () => {
  const { all, one } = pagesOf(
    handlerOf("sync", {
      counts: { ...COUNTS, pending: 2_419 },
      backlog: { ...BACKLOG, queued: 2_419, isEstimate: true },
      groups: [groupOf("acme", 2_419)],
    }),
  );
  expect(textOf(regionOf(all, "Backlog"))).toContain("estimated from a sample");
  const rows = elementsOf(regionOf(all, "Handlers"), "tr").map(textOf);
  expect(rows.filter((row) => row.includes("(estimated)"))).toEqual([
    expect.stringMatching(/^sync/),
  ]);
  expect(textOf(regionOf(one, "Busiest groups"))).toMatch(/acme\s*about 2,410/);
});

/** The view imports style sheets, which Node.js cannot load when Vitest runs without Vite. */
async function importView() {
  const hooks = registerHooks({
    load: (url, context, next) =>
      url.endsWith(".css")
        ? { format: "module", source: "", shortCircuit: true }
        : next(url, context),
  });
  try {
    return await import("../../src/views/overview.tsx");
  } finally {
    hooks.deregister();
  }
}
