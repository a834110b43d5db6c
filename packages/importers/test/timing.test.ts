import { engineZones } from "@mesh/cron";
import { formatManifestYaml, parseManifestYaml } from "@mesh/declaration/yaml";
import { expect, it } from "vitest";
import { importKubernetes, nextStarts } from "../src/index.ts";
import { fromCrontab, manifestsOf, ON_HOST } from "./sources.ts";

const crontab = (schedule: string) =>
  fromCrontab(`A=1\n${schedule} /bin/true`, { ...ON_HOST, timeZone: "Europe/London" });

function kubernetes(schedule: string) {
  const pod = { restartPolicy: "Never", containers: [{ name: "a", image: "a:1" }] };
  const spec = { schedule, jobTemplate: { spec: { template: { spec: pod } } } };
  return importKubernetes([
    { apiVersion: "batch/v1", kind: "CronJob", metadata: { name: "a" }, spec },
  ]);
}

it.each([
  ["@every 1m30s", "2027-01-01T00:01:30Z"],
  ["0 9 L * *", "2027-01-31T09:00:00Z"],
  ["0 9 L-2 FEB ?", "2027-02-26T09:00:00Z"],
  ["0 9 LW * *", "2027-01-29T09:00:00Z"],
  ["0 9 * * 2L", "2027-01-26T09:00:00Z"],
])("%s is imported and first starts at %s", (schedule, here) => {
  const search = { after: Date.parse("2027-01-01"), limit: 1, zones: engineZones() };
  for (const entries of [crontab(schedule), kubernetes(schedule)]) {
    expect(entries.flatMap((entry) => nextStarts(entry, search))).toMatchObject([{ here }]);
    for (const manifest of manifestsOf(entries)) {
      const yaml = formatManifestYaml(manifest);
      expect(yaml).not.toContain('schedule: ""');
      expect(parseManifestYaml(yaml).manifest).toEqual(manifest);
    }
  }
});

it.each(["@every 1.5s", "@every 0s", "0 9 L * 1", "0 9 1,L * *", "0 9 ? * 6L", "0 24 L * *"])(
  "%s is refused",
  (schedule) => {
    expect(crontab(schedule)).toMatchObject([
      { manifests: [], faults: expect.arrayContaining([expect.anything()]) },
    ]);
  },
);

it.each([
  ["*/30 1 * * *", "Literal"],
  ["0,30 1 * * *", undefined],
  ["*/30 * * * *", undefined],
])("%s in a zone is imported with the dst %s", (schedule, dst) => {
  for (const entries of [crontab(schedule), kubernetes(`TZ=Europe/London ${schedule}`)])
    expect(manifestsOf(entries).map((one) => Object(one).dst)).toEqual([dst]);
});
