import { execFileSync } from "node:child_process";
import type { CronJobManifest } from "@mesh/declaration";
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { importCrontab } from "../src/index.ts";
import { manifestsOf } from "./sources.ts";

const single = (text: string) => `'${text.replaceAll("'", "'\\''")}'`;
const double = (text: string) => `"${text.replace(/["\\$`]/g, "\\$&")}"`;

/** Commands with a password. The function `show` prints their arguments. */
const USES: readonly ((password: string, quote: typeof single) => string)[] = [
  (password, quote) => `show mysqldump -u shop -p${quote(password)} shop`,
  (password, quote) => `show sync --password ${quote(password)} all`,
  (password, quote) => `show sync --api-token=${quote(password)}; show done`,
  (password, quote) => `show redis-cli -a ${quote(password)} save`,
  (password, quote) => `show curl -su joe:${quote(password)} x`,
  (password, quote) => `cd / && DB_PASS=${quote(password)} printenv DB_PASS`,
  (password, quote) => `show "$(show sync --password=${quote(password)})" more`,
];
/** Uses inside a longer string, where a password has no special characters. */
const PLAIN_USES: readonly ((password: string) => string)[] = [
  (password) => `show mysql -p${password} shop`,
  (password) => `show -H "Authorization: Bearer ${password}" "a b"`,
  (password) => `show -H 'X-Api-Key: ${password}' 'a b'`,
  (password) => `show 'https://a.example/?token=${password}&b=1' "c"`,
  (password) => `show -d '{"user":"a","password":"${password}","job":"x"}'`,
  (password) => `show -d "{\\"token\\": \\"${password}\\", \\"job\\": 1}"`,
  (password) => `show https://api.telegram.org/bot${password}/sendMessage`,
  (password) => `show -o username=joe,password=${password},uid=1000,ro`,
  (password) => `show mysqldump -P3306 -uroot -p${password} shop`,
  (password) => `show "https://a.example/?b=1" --data "password=${password}&a=b"`,
  (password) => `show curl --proxy-user b:${password} x`,
  (password) => `show sqlplus -s scott/${password}@orcl`,
  (password) => `echo ${password} | show "$(cat)" --password-stdin`,
  (password) => `show postgres://joe:${password}@db/shop`,
  (password) => `sh -c 'echo mysql -p"${password}" shop'`,
  (password) => `sh -c "echo mysql -p'${password}' shop"`,
  (password) => `sh -c "echo sync --password=${password}; echo done"`,
];

const plain = fc.stringMatching(/^[a-z0-9]{4}$/).map((end) => `Zq${end}`);
const special = fc
  .tuple(plain, fc.string({ unit: fc.constantFrom(..." $&;#*!()<>'\"`"), maxLength: 3 }))
  .map(([start, rest]) => `${start}${rest}Zq`);
const use = fc.oneof(
  fc
    .tuple(fc.constantFrom(...USES), special, fc.constantFrom(single, double))
    .map(([write, password, quote]) => ({ password, text: write(password, quote) })),
  fc
    .tuple(fc.constantFrom(...PLAIN_USES), plain)
    .map(([write, password]) => ({ password, text: write(password) })),
);

const run = (script: string, secrets: object = {}) =>
  execFileSync("/bin/sh", ["-c", `show() { printf '[%s]' "$@"; }; ${script}`], {
    env: { PATH: process.env.PATH, ...secrets },
    encoding: "utf8",
  });

it("a command's passwords become secrets, and its programs get the same arguments", async () => {
  const placement = [{ key: "host", operator: "equals", value: "a" }] as const;
  const uses = fc.uniqueArray(use, { minLength: 1, maxLength: 3, selector: (one) => one.password });
  await fc.assert(
    fc.property(uses, (all) => {
      const line = all.map(({ text }) => text).join("; ");
      const options = {
        placement,
        timeZone: "UTC",
        userColumn: false,
        agentUser: true,
        cron: "cronie",
      } as const;
      const entries = importCrontab(`@daily ${line}`, options);
      expect(JSON.stringify(entries)).not.toContain("Zq");
      const [{ jobTemplate }] = manifestsOf(entries) as [CronJobManifest];
      const { command = [], secrets = [] } = jobTemplate;
      expect(secrets).toHaveLength(all.length);
      const values = secrets.map(({ env }, index) => [env, all[index]?.password]);
      expect(run(command[2] ?? "", Object.fromEntries(values))).toBe(run(line));
    }),
    { numRuns: 300 },
  );
});
