import { execFileSync } from "node:child_process";
import type { CronJobManifest } from "@mesh/declaration";
import { describe, expect, it } from "vitest";
import { type Entry, importCrontab } from "../src/index.ts";
import { composeFile, fromCompose, importOptions, manifestsOf, reportOf } from "./sources.ts";

const fromCrontab = (text: string) => importCrontab(text, { ...importOptions, timeZone: "UTC" });
const templatesOf = (entries: readonly Entry[]) =>
  manifestsOf(entries).map((manifest) => (manifest as CronJobManifest).jobTemplate);

describe("a password in a variable", () => {
  it("is one secret for the lines that share its value", () => {
    const entries = fromCrontab(
      "TOKEN=s3cret\nA=b\n@daily first\n@daily second\nTOKEN=other-s3cret\n@daily third",
    );
    expect(templatesOf(entries).map(({ environment, secrets }) => [environment, secrets])).toEqual(
      ["first", "first", "third"].map((name) => [
        { A: "b" },
        [{ name, key: "TOKEN", env: "TOKEN" }],
      ]),
    );
    expect(entries[1]?.warnings?.join()).toContain("mesh secret set first TOKEN");
    expect(JSON.stringify(entries)).not.toContain("s3cret");
  });

  it("is left out of a service and a label, beside the service's own secrets", () => {
    const service = { environment: { DB_URL: "postgres://a:s3cret@db" }, secrets: ["key"] };
    const labels = { environment: '["PASSWORD=my s3cret"]' };
    const entries = fromCompose(composeFile({ service, labels }));
    expect(templatesOf(entries)[0]?.secrets).toEqual([
      { name: "key" },
      { name: "tidy", key: "DB_URL", env: "DB_URL" },
      { name: "tidy", key: "PASSWORD", env: "PASSWORD" },
    ]);
    expect(JSON.stringify(entries)).not.toContain("s3cret");
  });

  it.each(["s3cret", "'my $s3cret'", '"my s3cret"'])("%s reaches only its command", (word) => {
    const entries = fromCrontab(`@daily A=b TOKEN=${word} printenv A TOKEN; echo "[$TOKEN]"`);
    const [{ command = [], secrets } = {}] = templatesOf(entries);
    expect(secrets).toMatchObject([{ env: "SECRET_TOKEN" }]);
    expect(JSON.stringify(entries)).not.toContain("s3cret");
    const env = { PATH: process.env.PATH, SECRET_TOKEN: "a  *" };
    expect(execFileSync("sh", command.slice(1), { env }).toString()).toBe("b\na  *\n[]\n");
  });

  it.each([
    "USE_TOKEN=true\n@daily sync",
    "SSH_KEY=/home/joe/.ssh/id\n@daily sync",
    "SSH_KEY=~/.ssh/id_rsa\n@daily sync",
    "SSH_KEY=./keys/id\n@daily sync",
    "GOOGLE_APPLICATION_CREDENTIALS=/data/sa.json\n@daily sync",
    "@daily TOKEN=$(cat /etc/token) sync",
    "@daily TOKEN=abc$USER sync",
    "@daily TOKEN='a'b sync",
    "@daily echo TOKEN=abc sync",
  ])("stays in %j", (text) => {
    expect(templatesOf(fromCrontab(text)).map(({ secrets }) => secrets)).toEqual([undefined]);
  });
});

describe("the label user", () => {
  it.each([
    ["root", "root", "{root: {uid: 0, gid: 0}}"],
    ["www-data", "www-data", "{www-data: {uid: UID, gid: GID}}"],
    ["33:34", "uid-33-34", "{uid-33-34: {uid: 33, gid: 34}}"],
  ])("%s is the offered user %s", (given, user, offer) => {
    const entries = fromCompose(composeFile({ labels: { user: given } }));
    expect(templatesOf(entries)).toMatchObject([{ user }]);
    expect(entries[0]?.warnings?.join()).toContain(offer);
    expect(reportOf(entries)).not.toMatch(/not supported|unprivileged/);
  });

  it("is reported beside a volume claim, which another user cannot open", () => {
    const file = composeFile({ labels: { user: "root" }, service: { volumes: ["data:/data"] } });
    expect(templatesOf(fromCompose(file))[0]).not.toHaveProperty("user");
    expect(reportOf(fromCompose(file))).toContain("not supported: user");
  });
});
