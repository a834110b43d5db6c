// The commits to a folder of manifests, and what happens between their applies.

import { mkdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import * as fc from "fast-check";
import { IMAGE } from "../../../../packages/fleet/test/support/harness.ts";

/** A folder has up to one file for each animal. A rename changes its number. */
export const ANIMALS = ["ant", "bee", "cat"] as const;

const optional = <T>(...values: T[]) => fc.constantFrom(undefined, undefined, ...values);

const fields = {
  kind: fc.constantFrom("CronJob", "CronJob", "CronJob", "Job", "Module"),
  number: fc.constantFrom(1, 1, 2),
  folder: fc.constantFrom("", "", "deeper/still", "linked"),
  schedule: fc.constantFrom("*/10 * * * *", "*/10 * * * *", "*/20 * * * *"),
  concurrencyPolicy: fc.constantFrom("Allow", "Forbid", "Queue", "Skip", "Supersede", "Replace"),
  missed: optional("Latest", "None"),
  missedScheduleLimit: optional(2),
  suspended: optional(true, true, false),
  version: fc.constantFrom("1", "2"),
};
type ValueOf<T> = T extends fc.Arbitrary<infer Value> ? Value : never;

export const files = fc.record(fields);
export type File = ValueOf<typeof files>;

/** A commit keeps, restores or removes each file, or changes one of its fields or all. */
const edits = fc.oneof(
  fc.constantFrom("kept" as const, "removed" as const),
  fc.oneof<fc.Arbitrary<Partial<File>>[]>(
    ...Object.entries(fields).map(([name, value]) => fc.record({ [name]: value })),
    fc.constant({ suspended: undefined }),
  ),
  files,
);

export const commits = fc.record({
  edits: fc.tuple(edits, edits, edits),
  changesNamespace: fc.constantFrom(false, false, false, false, false, true),
  /** What a person does after the apply. */
  byHand: optional("suspend ant1", "resume ant1", "suspend bee1", "resume bee1"),
  /** How many more periods of ten minutes pass, and what the node does with its tasks. */
  periods: fc.constantFrom(0, 0, 1, 3),
  node: fc.constantFrom("away", "away", "takes", "starts", "fails", "finishes"),
});
export type Commit = ValueOf<typeof commits>;

/** A file's kind and name, such as `cronjob/ant1`. */
export const nameOf = (animal: string, { kind, number }: File): string =>
  `${kind.toLowerCase()}/${animal}${number}`;

/** Writes the folder `git` below `root`. Its subfolder `linked` is a symbolic link. */
export function writeFolder(root: string, folder: ReadonlyMap<string, File>): void {
  for (const name of ["git", "elsewhere"]) {
    rmSync(join(root, name), { recursive: true, force: true });
  }
  for (const name of ["git/deeper/still", "elsewhere"]) {
    mkdirSync(join(root, name), { recursive: true });
  }
  symlinkSync("../elsewhere", join(root, "git/linked"));
  const yearly = { name: "keep", schedule: "0 3 1 1 *", jobTemplate: { image: IMAGE } };
  writeFileSync(join(root, "git/keep.json"), JSON.stringify(yearly));
  for (const [animal, file] of folder) {
    const path = join(root, "git", file.folder, `${animal}.json`);
    writeFileSync(path, JSON.stringify(manifestOf(animal, file)));
  }
}

function manifestOf(animal: string, { kind, number, folder: _, version, ...timing }: File): object {
  const name = `${animal}${number}`;
  const container = { image: IMAGE, command: [version] };
  const job = { ...container, backoffLimit: 1, backoff: { kind: "Constant", delaySeconds: 900 } };
  if (kind === "Job") return { kind, name, ...job };
  if (kind === "CronJob") return { kind, name, ...timing, jobTemplate: job };
  const resources = [{ type: "container", name: "web", ...container }];
  return { kind, module: name, version: 1, resources };
}
