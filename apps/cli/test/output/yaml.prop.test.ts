import { formatYaml } from "@mesh/declaration/yaml";
import type { Entry } from "@mesh/importers";
import * as fc from "fast-check";
import { describe, expect, it, onTestFinished } from "vitest";
import { parse } from "yaml";
import { offerLines } from "../../src/import/offer-lines.ts";
import { mesh } from "../support/mesh.ts";
import { startTestServer } from "../support/server.ts";

const WORDS = [
  ..."00:01:30.500 0:30 12:30 2027-01-03 2027-1-3T04:05:06Z 0X1F -0x1f 1_0.5 0o17 017".split(" "),
  ..."1e3 e3 . .inf .NaN y n on off No ~ null = << --- ... - ? # % a,b {a} [a] a: 'a' \\".split(
    " ",
  ),
];
const word = fc.constantFrom(...WORDS);
const numberLike = fc.string({ unit: fc.constantFrom(..."0159_.:-+exXob"), maxLength: 6 });
const space = fc.constantFrom("", "", " ", "  ", "\t", "\u00a0");
const command = fc.constantFrom("", "", 'echo "$HOME": done # note', "select count(*) from pages;");
const line = fc.tuple(space, fc.oneof(command, word), space).map((parts) => parts.join(""));
const script = fc.array(line, { minLength: 2, maxLength: 8 }).map((lines) => lines.join("\n"));
const text = fc.oneof(word, numberLike, line, script);
const texts = fc.array(text, { minLength: 10, maxLength: 40 });

const KNOWN = [...WORDS, "select count(*) from visits;\n \nselect count(*) from pages;\n"];

/** Checks that the YAML that `write` makes of some texts has `expected` in both versions. */
async function assertReadBack(
  write: (given: readonly string[]) => string | Promise<string>,
  expected: (given: readonly string[]) => object,
  numRuns: number,
): Promise<void> {
  const property = fc.property(texts, async (given) => {
    const yaml = await write(given);
    for (const version of ["1.1", "1.2"] as const) {
      expect(parse(yaml, { version })).toMatchObject(expected(given));
    }
  });
  await fc.assert(property, { numRuns, examples: [[KNOWN]] });
}

const image = `docker.io/library/busybox@sha256:${"0123456789abcdef".repeat(4)}`;
const byItself = (given: readonly string[]) => Object.fromEntries(given.map((one) => [one, one]));

/** A Job with the texts as arguments, and as the values of variables with ambiguous names. */
function jobOf(given: readonly string[]) {
  const names = ["y", "N", "on", "OFF", "e3", "null"];
  const environment = Object.fromEntries(names.map((name, at) => [name, given[at]]));
  return { name: "texts", image, command: ["echo", ...given], environment };
}

function kubernetesJobOf(given: readonly string[]) {
  const container = { name: "texts", image, args: ["echo", ...given] };
  const spec = { template: { spec: { restartPolicy: "Never", containers: [container] } } };
  return { apiVersion: "batch/v1", kind: "Job", metadata: { name: "texts" }, spec };
}

describe("ordinary text is read back as YAML 1.1 and 1.2", () => {
  it("from formatYaml, as keys and values", () => {
    const data = (given: readonly string[]) => ({ ...byItself(given), in: [byItself(given)] });
    return assertReadBack((given) => formatYaml(data(given)), data, 50);
  });

  it("from mesh render", () =>
    assertReadBack(
      async (given) => {
        const stdin = JSON.stringify(jobOf(given));
        return (await mesh(["render", "--to", "kubernetes", "-"], { stdin })).out;
      },
      (given) => ({ spec: { template: { spec: { containers: [{ args: ["echo", ...given] }] } } } }),
      10,
    ));

  it("from mesh import, below its comments", () =>
    assertReadBack(
      async (given) => {
        // The import names each unknown field that is accepted in a comment.
        const job = kubernetesJobOf(given);
        const field = given.join("");
        const stdin = JSON.stringify({ ...job, spec: { ...job.spec, [field]: 1 } });
        return (await mesh(["import", "kubernetes", "-", `--accept=${field}`], { stdin })).out;
      },
      (given) => ({ command: ["echo", ...given] }),
      10,
    ));

  it("from the offers that mesh import prints", () => {
    const offersOf = (given: readonly string[]) => ({
      folders: Object.fromEntries(given.map((path) => [path, { path }])),
      networks: byItself(given),
    });
    return assertReadBack(
      (given) => {
        const entry = { offers: { ...offersOf(given), users: {} } } as unknown as Entry;
        const lines = offerLines([entry]);
        return lines.slice(lines.indexOf("offers:")).join("\n");
      },
      (given) => ({ offers: offersOf(given) }),
      10,
    );
  });

  it("from the added lines of mesh diff", async () => {
    const server = await startTestServer();
    onTestFinished(() => server.stop());
    await assertReadBack(
      async (given) => {
        const { out } = await server.mesh(["diff", "-f", "-"], JSON.stringify(jobOf(given)));
        const added = out.split("\n").filter((one) => /^\+(?!\+\+ )/.test(one));
        return added.map((one) => `${one.slice(1)}\n`).join("");
      },
      jobOf,
      10,
    );
  });
});
