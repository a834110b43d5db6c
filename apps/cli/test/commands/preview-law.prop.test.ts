// The law: `diff` and a dry run name every effect of the apply that follows them, and no other.
import { mkdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import fc from "fast-check";
import { expect, it } from "vitest";
import {
  type Bench,
  hostOf,
  IMAGE,
  injecting,
  MINUTE,
  startBench,
  temporaryFolder,
} from "../../../../packages/fleet/test/support/harness.ts";
import { mesh } from "../support/mesh.ts";

const NAMES = ["ant", "bee"] as const;
const optional = <T>(...values: T[]) => fc.constantFrom(undefined, undefined, ...values);

const files = fc.record({
  folder: fc.constantFrom("", "", "", "deeper", "linked"),
  schedule: fc.constantFrom("*/10 * * * *", "*/10 * * * *", "*/20 * * * *"),
  concurrencyPolicy: fc.constantFrom("Allow", "Forbid", "Queue", "Skip", "Supersede", "Replace"),
  missed: optional("Latest", "None"),
  missedScheduleLimit: optional(2),
  suspended: optional(true, false),
  version: fc.constantFrom("1", "1", "2"),
});
type File = typeof files extends fc.Arbitrary<infer T> ? T : never;

/** A commit keeps or removes each file, or changes all of its fields or one. */
const edits = fc.oneof(
  fc.constantFrom("kept" as const, "removed" as const, "removed" as const),
  fc.constantFrom<Partial<File>>(
    { suspended: undefined },
    { concurrencyPolicy: "Allow" },
    { concurrencyPolicy: "Queue" },
    { concurrencyPolicy: "Supersede" },
  ),
  files,
);
const commits = fc.record({
  edits: fc.tuple(edits, edits),
  isRecursive: fc.boolean(),
  hasOwner: fc.constantFrom(true, true, true, false),
  /** What an operator does afterwards, and how many periods of ten minutes pass. */
  byHand: optional("suspend ant", "resume ant", "suspend bee"),
  periods: fc.constantFrom(0, 1, 3),
  isNodeAway: fc.boolean(),
});

const QUEUED = { folder: "", schedule: "*/10 * * * *", concurrencyPolicy: "Queue", version: "1" };
const COMMIT = { isRecursive: true, hasOwner: true, periods: 3, isNodeAway: true };
const EVERY_EFFECT = [
  [QUEUED, { ...QUEUED, folder: "deeper", suspended: true }],
  [
    { ...COMMIT, edits: ["kept", "kept"], hasOwner: false },
    { ...COMMIT, edits: [{ concurrencyPolicy: "Supersede" }, { suspended: undefined }] },
    { ...COMMIT, edits: ["removed", "kept"], isRecursive: false },
    { ...COMMIT, edits: [{ concurrencyPolicy: "Queue" }, "kept"] },
    { ...COMMIT, edits: [{ concurrencyPolicy: "Allow" }, "kept"] },
    { ...COMMIT, edits: [{ concurrencyPolicy: "Replace" }, "kept"] },
  ],
];

function write(root: string, folder: Partial<Record<string, File>>): void {
  for (const name of ["git", "elsewhere"])
    rmSync(join(root, name), { recursive: true, force: true });
  for (const name of ["git/deeper", "elsewhere"]) mkdirSync(join(root, name), { recursive: true });
  symlinkSync("../elsewhere", join(root, "git/linked"));
  const yearly = { name: "keep", schedule: "0 3 1 1 *", jobTemplate: { image: IMAGE } };
  writeFileSync(join(root, "git/keep.json"), JSON.stringify(yearly));
  for (const [name, file] of Object.entries(folder)) {
    if (file === undefined) continue;
    const { folder: place, version, ...fields } = file;
    const jobTemplate = { image: IMAGE, command: [version] };
    const manifest = JSON.stringify({ name, ...fields, jobTemplate });
    writeFileSync(join(root, "git", place, `${name}.json`), manifest);
  }
}

async function snapshot({ mesh: client }: Bench) {
  const [views, jobs] = [await client.cronJobs("default"), await client.jobs("default")];
  const tasks = await client.tasks("default", { limit: 1000 });
  const waiting = new Set(tasks.flatMap((one) => (one.waitsForTurn ? one.jobName : [])));
  const { cronJobs: owned } = await client.owners();
  const ledger = await client.runs({ namespace: "default", limit: 1000 });
  return (name: string) => {
    const notRun = ledger.flatMap((row) =>
      row.kind === "cronjob" && row.schedule === name && !row.runName ? row.count : [],
    );
    const view = views.find(({ schedule }) => schedule.spec.name === name);
    const runs = jobs.map(({ state }) => state.job).filter(({ id }) => id.startsWith(`${name}-`));
    return {
      exists: view !== undefined,
      createdAt: view?.schedule.createdAt ?? Infinity,
      dropped: notRun.reduce((sum, count) => sum + count, 0),
      isSuspended: view?.schedule.spec.suspended === true,
      command: view?.jobTemplate.command?.join(),
      owner: owned.find((one) => one.name === name)?.owner,
      waiting,
      runs: new Set(runs.map(({ id }) => id)),
      active: runs.filter(({ completedAt }) => completedAt === undefined).map(({ id }) => id),
    };
  };
}

/** What a command says about one CronJob, from the lines below its name. */
function claimsOf(text: string, name: string) {
  const blocks = text.split(/^(?=cronjob\/|note: |--- |warning\[)/m);
  const own = blocks.filter((block) =>
    new RegExp(`^.*(\\n\\+\\+\\+ )?cronjob/${name}\\b`).test(block),
  );
  const said = own.join("\n");
  const count = (verb: string) =>
    [...said.matchAll(new RegExp(`(?:the|(\\d+)) occurrences? .* ${verb}`, "g"))].reduce(
      (sum, [, number = 1]) => sum + Number(number),
      0,
    );
  const ids = (pattern: RegExp) => Array.from(said.matchAll(pattern), ([, id]) => id).sort();
  return {
    isPruned: /would be pruned|\+\+\+ \/dev\/null/.test(said),
    staysSuspended: said.includes("stays suspended"),
    isTakenOver: said.includes("now belongs to the owner"),
    started: count("starts? at once"),
    queued: count("starts? in (?:its )?turn"),
    isRestored: said.includes("pruned earlier"),
    dropped: count("will not run"),
    isHeld: count("(?:is|are) left waiting") > 0,
    stopped: ids(/the run (\S+) is stopped/g),
    left: ids(/to stop (?:it|them): mesh cancel (\S+)/g),
  };
}

it("a preview names every effect of its apply", { timeout: 600_000 }, async () => {
  const seen = new Set<string>();
  const property = fc.asyncProperty(
    fc.tuple(files, files),
    fc.array(commits, { minLength: 6, maxLength: 10 }),
    async (first, history) => {
      const [bench, root] = [await startBench(), temporaryFolder()];
      const host = hostOf(bench);
      await host.join();
      const given = { env: { MESH_SERVER: "http://127.0.0.1" }, workingDirectory: root };
      const cli = async (line: string) => {
        const fetch = injecting(bench.app) as never;
        const { out, err } = await mesh(line.split(" "), { ...given, fetch, now: bench.clock.now });
        return `${out}\n${err}`;
      };
      const folder: Partial<Record<string, File>> = { ant: first[0], bee: first[1] };
      const last = { ...folder };
      // No occurrence comes due in the minute after an apply.
      await bench.advance(2 * MINUTE);
      for (const commit of history) {
        for (const [i, name] of NAMES.entries()) {
          const edit = commit.edits[i];
          if (typeof edit === "object") last[name] = { ...(last[name] as File), ...edit };
          folder[name] = edit === "removed" ? undefined : last[name];
        }
        write(root, folder);
        const flags = `-f git${commit.isRecursive ? " -R" : ""}${commit.hasOwner ? " --prune --owner infra" : ""}`;
        const before = await snapshot(bench);
        const previews = [await cli(`diff ${flags}`), await cli(`apply ${flags} --dry-run`)];
        await cli(`apply ${flags}`);
        await bench.advance(MINUTE);
        const after = await snapshot(bench);
        for (const name of NAMES) {
          const [was, is, file] = [before(name), after(name), folder[name]];
          const isRead = file?.folder === "" || (file?.folder === "deeper" && commit.isRecursive);
          const isPruned = was.exists && !is.exists;
          const isEdited = was.exists && is.exists && was.command !== is.command;
          const leavesRuns =
            isPruned || isEdited || (was.exists && is.isSuspended && !was.isSuspended);
          const created = [...is.runs].filter((id) => !was.runs.has(id));
          const left = leavesRuns ? was.active.filter((id) => is.active.includes(id)).sort() : [];
          const effects = {
            isPruned,
            staysSuspended: isRead && is.isSuspended && file?.suspended === undefined,
            isTakenOver: was.exists && is.exists && was.owner !== is.owner,
            isRestored: !was.exists && is.createdAt < bench.clock.now() - MINUTE,
            dropped: is.dropped - was.dropped,
            started: created.filter((id) => !is.waiting.has(id)).length,
            queued: created.filter((id) => is.waiting.has(id)).length,
            stopped: was.active.filter((id) => !is.active.includes(id)).sort(),
            left: left.length > 10 ? [`cronjob/${name}`] : left,
          };
          const isUnread = commit.hasOwner && file !== undefined && !isRead;
          for (const preview of previews) {
            const { isHeld, ...claims } = claimsOf(preview, name);
            expect(claims, preview).toEqual(effects);
            if (isUnread) expect(preview).toContain(`git/${file.folder} is not read`);
            if (isHeld) expect(is.active.length).toBeGreaterThan(0);
            if (is.exists && (!was.exists || isEdited))
              expect(isHeld, preview).toBe(await isHolding(bench, name));
            const happened = Object.entries({ ...effects, isHeld, isUnread });
            for (const [what, value] of happened) if (String(value || "")) seen.add(what);
          }
        }
        if (commit.byHand) await cli(commit.byHand);
        await bench.advance(9 * MINUTE);
        for (let period = 0; period <= commit.periods; period += 1) {
          if (!commit.isNodeAway) await host.beat();
          for (const { taskId } of commit.isNodeAway ? [] : await host.tasks())
            await host.report(taskId, { status: "stopped", exitCode: 0 });
          if (period < commit.periods) await bench.advance(10 * MINUTE);
        }
      }
      await bench.stop();
    },
  );
  const numRuns = Number(process.env.FC_RUNS ?? 12);
  await fc.assert(property, { numRuns, examples: [EVERY_EFFECT as never] });
  expect([...seen].sort().join(" ")).toBe(
    "dropped isHeld isPruned isRestored isTakenOver isUnread left queued started staysSuspended stopped",
  );
});

/** Whether the last occurrence of a CronJob has been neither started nor dropped. */
async function isHolding({ mesh: client, clock }: Bench, name: string): Promise<boolean> {
  const {
    spec,
    createdAt,
    lastScheduleAt = 0,
    effectiveFrom = 0,
  } = (await client.cronJob("default", name)).schedule;
  const periodMs = Number(spec.schedule.slice(2, 4)) * MINUTE;
  const lastAt = clock.now() - (clock.now() % periodMs);
  return !spec.suspended && lastAt > Math.max(createdAt, lastScheduleAt, effectiveFrom);
}
