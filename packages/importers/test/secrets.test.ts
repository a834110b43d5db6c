import { describe, expect, it } from "vitest";
import {
  composeFile,
  fromCompose,
  fromCronJob,
  fromCrontab,
  manifestsOf,
  outcomesOf,
  outputOf,
  reportOf,
  templatesOf,
} from "./sources.ts";

describe("a password in a variable", () => {
  it("is one secret for the lines that share its value", () => {
    const entries = fromCrontab(
      "TOKEN=s3cret\nA=b\n@daily first\n@daily second\nTOKEN=other-s3cret\n@daily third",
    );
    const [first, , third] = manifestsOf(entries).map((one) => "name" in one && one.name);
    expect(templatesOf(entries).map(({ environment, secrets }) => [environment, secrets])).toEqual(
      [first, first, third].map((name) => [{ A: "b" }, [{ name, key: "TOKEN", env: "TOKEN" }]]),
    );
    expect(entries[1]?.steps.join()).toContain(`mesh secret set ${first} TOKEN`);
    expect(JSON.stringify(entries)).not.toContain("s3cret");
  });

  it("is left out of a service and a label, beside the service's own secrets", () => {
    const service = { environment: { DB_URL: "postgres://a:s3cret@db" }, secrets: ["key"] };
    const labels = { environment: '["PASSWORD=my s3cret"]' };
    const entries = fromCompose(composeFile({ service, labels }));
    const name = expect.stringMatching(/^tidy-[0-9a-f]{8}$/);
    expect(templatesOf(entries)[0]?.secrets).toEqual([
      { name: "key" },
      { name, key: "DB_URL", env: "DB_URL" },
      { name, key: "PASSWORD", env: "PASSWORD" },
    ]);
    expect(JSON.stringify(entries)).not.toContain("s3cret");
  });

  it("leaves the advice readable if it is one of its words", () => {
    const entries = fromCronJob({ container: { env: [{ name: "PASSWORD", value: "root" }] } });
    expect(reportOf(entries)).toContain("not as root");
    expect(JSON.stringify(manifestsOf(entries))).not.toContain("root");
  });

  it.each([
    "USE_TOKEN=true\n@daily sync",
    "SSH_KEY=/home/joe/.ssh/id\n@daily sync",
    "SSH_KEY=~/.ssh/id_rsa\n@daily sync",
    "SSH_KEY=./keys/id\n@daily sync",
    "GOOGLE_APPLICATION_CREDENTIALS=/data/sa.json\n@daily sync",
    "@daily TOKEN=$(cat /etc/token) sync",
  ])("is not seen in %j", (text) => {
    expect(templatesOf(fromCrontab(text)).map(({ secrets }) => secrets)).toEqual([undefined]);
  });
});

describe("a password in a command", () => {
  const VALUE = "a  * '$b'";

  it.each(["s3cret", "'my $s3cret'", '"my s3cret"', "'s3'cret"])(
    "%s reaches only its program",
    (word) => {
      const entries = fromCrontab(`@daily A=b TOKEN=${word} printenv A TOKEN; echo "[$TOKEN]"`);
      expect(JSON.stringify(entries)).not.toMatch(/s3|\bcret/);
      expect(outputOf(entries, { SECRET_TOKEN: VALUE })).toBe(`b\n${VALUE}\n[]\n`);
    },
  );

  it.each([
    ["mysqldump -u shop -ps3cret shop", "SECRET_PASSWORD", `mysqldump|-u|shop|-p${VALUE}|shop|`],
    ["TOKEN=s3cret sync", "SECRET_TOKEN", `TOKEN=${VALUE}|sync|`],
    ["'db://joe:s3cret@db/a'", "SECRET_PASSWORD", `db://joe:${VALUE}@db/a|`],
    [
      '-H "Authorization: Bearer s3cret"',
      "SECRET_AUTHORIZATION",
      `-H|Authorization: Bearer ${VALUE}|`,
    ],
  ])("%s gets it from %s", (words, variable, output) => {
    const entries = fromCrontab(String.raw`@daily printf '\%s|' ${words}`);
    expect(JSON.stringify(entries)).not.toContain("s3cret");
    expect(outputOf(entries, { [variable]: VALUE })).toBe(output);
  });

  it("becomes a secret in a list of words too", () => {
    const container = { command: ["printf", "%s|"], args: ["--password", "s3cret", "a b"] };
    const entries = fromCronJob({ container });
    expect(JSON.stringify(entries)).not.toContain("s3cret");
    expect(outputOf(entries, { SECRET_PASSWORD: VALUE })).toBe(`--password|${VALUE}|a b|`);
  });

  it.each(["TOKEN=s3cret$USER sync", "mysql%password=s3cret"])(
    "leaves out %s, where no variable can replace it",
    (command) => {
      const entries = fromCrontab(`@daily ${command}`);
      expect(outcomesOf(entries)).toEqual(["--accept password"]);
      expect(JSON.stringify(entries)).not.toContain("s3cret");
    },
  );
});
