// Render the pages of a book as separate Jobs, and merge them when all have succeeded.
import assert from "node:assert/strict";
import { defineWork } from "@mesh/scheduler";
import { createTestScheduler } from "@mesh/scheduler/testing";

const render = defineWork({ handler: ({ input }) => `[${input.page}]` });
const merge = defineWork({
  async handler({ input }) {
    // `after` only orders Jobs: their results are read with `job`.
    const pages = await Promise.all(input.ids.map((id) => scheduler.job(id)));
    return pages.map(({ result }) => result).join("");
  },
});
const scheduler = createTestScheduler({ now: "2027-03-01T12:00Z", work: { render, merge } });

const renders = [1, 2, 3].map((page) => ({ work: "render", id: `page-${page}`, input: { page } }));
const ids = renders.map(({ id }) => id);
// One call stores all Jobs or none. Dependencies come first in the list.
const book = { work: "merge", id: "book", input: { ids }, after: ids };
await scheduler.enqueueMany([...renders, book]);

const wait = await scheduler.whyJob("book");
assert.deepEqual([wait.reason, wait.blockedBy], ["dependency", ids]);

const { result } = await scheduler.waitFor("book");
assert.equal(result, "[1][2][3]");
console.log("the book was merged after its three pages");
