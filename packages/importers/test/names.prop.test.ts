import type { CronJobManifest } from "@mesh/declaration";
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { importCrontab, withStoredNames } from "../src/index.ts";
import { manifestsOf } from "./sources.ts";

interface Line {
  readonly minute: number;
  readonly user: string;
  readonly site: string;
  readonly command: string;
}

/** Commands that are easily given one name: the same program, or the same long start. */
const COMMANDS = [
  ...["shop", "wiki", "a-b", "a/b"].map((site) => `php /var/www/${site}/cron.php`),
  ...["1", "2"].map((end) => `/opt/${"long-".repeat(12)}${end}`),
  "backup",
  "backup --full",
  "backup --password=hunter2hunter2",
];

const work = fc.record({
  user: fc.constantFrom("root", "www-data"),
  site: fc.constantFrom("north", "south"),
  command: fc.constantFrom(...COMMANDS),
});
const workKey = ({ user, site, command }: Omit<Line, "minute">) => `${user} ${site} ${command}`;
const lineKey = (line: Line) => `${line.minute} ${workKey(line)}`;

/** The parts of a crontab. A work can have two times, which then stand in the same part. */
const parts = fc
  .uniqueArray(
    fc.tuple(work, fc.nat(3), fc.uniqueArray(fc.nat(29), { minLength: 1, maxLength: 2 })),
    {
      minLength: 1,
      maxLength: 8,
      selector: ([one]) => workKey(one),
    },
  )
  .map((rows) =>
    [0, 1, 2, 3]
      .map((part) =>
        rows.flatMap(([one, own, minutes]) =>
          own === part ? minutes.map((minute): Line => ({ ...one, minute })) : [],
        ),
      )
      .filter((lines) => lines.length > 0),
  );

function imported(lines: readonly Line[], host = "web") {
  const text = lines.map(
    (one) => `SITE=${one.site}\n${one.minute} 3 * * * ${one.user} ${one.command}`,
  );
  const placement = [{ key: "host", operator: "equals", value: host }] as const;
  const entries = importCrontab(text.join("\n"), { placement, timeZone: "UTC", userColumn: true });
  return manifestsOf(entries) as CronJobManifest[];
}

/** A server's CronJobs, with the line that was last applied under each name. */
function createFleet() {
  const stored = new Map<string, { manifest: CronJobManifest; line: Line }>();
  const apply = (lines: readonly Line[], host?: string) => {
    const known = [...stored.values()].map(({ manifest }) => manifest);
    const { manifests } = withStoredNames(imported(lines, host), known, () => true);
    for (const [index, manifest] of manifests.entries())
      stored.set(manifest.name, { manifest, line: lines[index] as Line });
  };
  const lines = () => Object.fromEntries([...stored].map(([name, { line }]) => [name, line]));
  return { apply, lines };
}

const shuffled = <T>(items: readonly T[]) =>
  fc.shuffledSubarray([...items], { minLength: items.length });

it("a line has one name in any part and order, and no other line has it", async () => {
  await fc.assert(
    fc.property(parts, fc.gen(), (stages, generate) => {
      const all = generate(shuffled<Line>, stages.flat());
      const names = new Map(
        imported(all).map(({ name }, index) => [lineKey(all[index] as Line), name]),
      );
      expect(new Set(names.values()).size).toBe(all.length);
      for (const lines of stages)
        expect(imported(lines).map(({ name }) => name)).toEqual(
          lines.map((one) => names.get(lineKey(one))),
        );
      for (const { name } of imported(all, "db")) expect([...names.values()]).not.toContain(name);
    }),
  );
});

it("imports in parts, and after an edit of a time, neither replace nor duplicate a line", async () => {
  const edit = fc.record({
    index: fc.nat(),
    minute: fc.integer({ min: 30, max: 59 }),
    isWhole: fc.boolean(),
  });
  await fc.assert(
    fc.property(parts, edit, fc.gen(), (stages, { index, minute, isWhole }, generate) => {
      const fleet = createFleet();
      for (const lines of generate(shuffled<Line[]>, stages))
        fleet.apply(generate(shuffled<Line>, lines));
      const before = fleet.lines();
      const all = stages.flat();
      expect(new Set(Object.values(before))).toEqual(new Set(all));
      expect(Object.keys(before)).toHaveLength(all.length);

      const old = all[index % all.length] as Line;
      const edited = (line: Line) => (lineKey(line) === lineKey(old) ? { ...line, minute } : line);
      const again = isWhole ? all : (stages.find((lines) => lines.includes(old)) ?? []);
      const expected = Object.entries(before).map(([name, line]) => [name, edited(line)]);
      for (let round = 0; round < 2; round++) {
        fleet.apply(generate(shuffled<Line>, again.map(edited)));
        expect(fleet.lines()).toEqual(Object.fromEntries(expected));
      }
    }),
    { numRuns: 300 },
  );
});

it("a command that another crontab runs at another time gets its own CronJob", () => {
  const line = (minute: number, command: string) => ({
    minute,
    command,
    user: "root",
    site: "north",
  });
  const crontabs = [
    [line(1, "sync"), line(2, "tidy")],
    [line(3, "sync"), line(4, "report")],
  ];
  const fleet = createFleet();
  for (const lines of [...crontabs, ...crontabs]) fleet.apply(lines);
  expect(Object.values(fleet.lines())).toEqual(crontabs.flat());
});

it.each([
  ["backup-20270105", "backup-20270105-2"],
  ["backup", "backup-20270105"],
])("a written CronJob %s is not taken for %s", (first, second) => {
  const written = (name: string): CronJobManifest => ({
    kind: "CronJob",
    name,
    schedule: "0 3 * * *",
    jobTemplate: { image: "a:1", placement: [{ key: "a", operator: "equals", value: "b" }] },
  });
  const { manifests } = withStoredNames([written(second)], [written(first)], () => true);
  expect(manifests).toEqual([written(second)]);
});
