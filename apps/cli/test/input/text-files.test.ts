import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, describe, expect, it } from "vitest";
import { mesh, temporaryFolder } from "../support/mesh.ts";

const folder = temporaryFolder();
afterAll(() => folder.remove());

const image = `docker.io/library/busybox@sha256:${"0123456789abcdef".repeat(4)}`;
const MANIFEST = `name: tidy
image: ${image}
command:
  - |
    cd /srv/Büro
    ls
`;
const CRONTAB = "# tidy\n0 3 * * * /opt/tidy /srv/Büro\n";
const COMPOSE = `services:
  tidy:
    image: ${image}
    labels:
      ofelia.job-run.tidy.schedule: "@daily"
      ofelia.job-run.tidy.image: ${image}
      ofelia.job-run.tidy.command: ls /srv/Büro
`;
const KUBERNETES = `apiVersion: batch/v1
kind: Job
metadata: {name: tidy}
spec:
  template:
    spec:
      restartPolicy: Never
      containers:
        - name: tidy
          image: ${image}
          args:
            - |
              cd /srv/Büro
              ls
`;

describe.each([
  ["render --to kubernetes -f", MANIFEST],
  ["import crontab --on host=a --user joe", CRONTAB],
  ["import compose --tz UTC", COMPOSE],
  ["import kubernetes", KUBERNETES],
])("mesh %s", (command, text) => {
  const run = (file: string, bytes: Buffer) => {
    writeFileSync(join(folder.path, "given"), bytes);
    const given = { workingDirectory: folder.path, readStdin: async () => bytes };
    return mesh([...command.split(" "), file], given);
  };

  it.each(["given", "-"])("reads %s as Windows saves it", async (file) => {
    const clean = await run(file, Buffer.from(text));
    expect(clean).toMatchObject({ exitCode: 0, out: expect.stringContaining("/srv/Büro") });
    for (const encoding of ["utf8", "utf16le"] as const) {
      const bytes = Buffer.from(`\ufeff${text.replaceAll("\n", "\r\n")}`, encoding);
      expect(await run(file, bytes)).toEqual(clean);
    }
  });

  it.each([
    ["given", "given"],
    ["-", "<stdin>"],
  ])("refuses Latin-1 in %s", async (file, name) => {
    const err = expect.stringMatching(`${name} is not text.*\nhelp: save it as UTF-8`);
    expect(await run(file, Buffer.from(text, "latin1"))).toEqual({ exitCode: 2, out: "", err });
  });
});

it("the refusal of a folder names the file that is not text", async () => {
  mkdirSync(join(folder.path, "jobs"));
  writeFileSync(join(folder.path, "jobs/a.yaml"), MANIFEST);
  writeFileSync(join(folder.path, "jobs/b.yaml"), MANIFEST, "latin1");
  const { err } = await mesh(["validate", "jobs"], { workingDirectory: folder.path });
  expect(err).toContain(`${join("jobs", "b.yaml")} is not text`);
});
