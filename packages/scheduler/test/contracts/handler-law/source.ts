import type { Block, Call, Expression, Program, Statement } from "./programs.ts";

/**
 * The body of the handler, as JavaScript. The same text is run and printed.
 *
 * `seen` collects what a branch has awaited. `effect(label, seen)` returns the function of a step,
 * which records its run together with those values. `got` notes an outcome and rethrows an
 * interruption, `at` turns a time of the program into a date, and `guard` records the blocks that run.
 */
export function sourceOf({ body }: Program): string {
  return functionBody(body, 0).join("\n");
}

const indent = (lines: readonly string[]): string[] =>
  lines.flatMap((line) => line.split("\n")).map((line) => `  ${line}`);

/** `loops` is the number of enclosing loops, whose counters are `i0`, `i1` and so on. */
function functionBody(body: Block, loops: number): string[] {
  return ["const seen = [];", ...block(body, loops), "return seen;"];
}

function block(body: Block, loops: number): string[] {
  return body.flatMap((node) => statement(node, loops));
}

function statement(node: Statement, loops: number): string[] {
  switch (node.kind) {
    case "await": {
      const line = `seen.push(got(await ${expression(node.value, loops)}));`;
      return node.guard ? guarded(line, node.guard.name, loops) : [line];
    }
    case "finally":
      return [
        "try {",
        ...indent(block(node.body, loops)),
        "} finally {",
        ...indent(block(node.cleanup, loops)),
        "}",
      ];
    case "pause":
      return [`await ${node.pause};`];
    case "patched": {
      const call = `patched("${node.name}"${options(loops > 0 && `key: ${labelIn("", loops)}`)})`;
      return [`if (!(await ${call})) seen.push("not patched");`];
    }
    case "loop":
      return [`for (const i${loops} of [0, 1]) {`, ...indent(block(node.body, loops + 1)), "}"];
    case "try":
      return [
        "try {",
        ...indent(block(node.body, loops)),
        "} catch (error) {",
        `  if (!(error instanceof ${node.type})) throw error;`,
        "  seen.push(got(error));",
        ...indent(block(node.fallback, loops)),
        "}",
      ];
    case "start":
      return [
        `const ${node.call.name} = ${call(node.call, loops)};`,
        `${node.call.name}.catch(() => {});`,
        ...block(node.body, loops),
        `seen.push(got(await ${node.call.name}));`,
      ];
    case "again":
      return [
        `const ${node.call.name} = ${call(node.call, loops)};`,
        `seen.push(got(await Promise.race([${node.call.name}, ${call(node.rival, loops)}])));`,
        ...block(node.body, loops),
        `seen.push(got(await ${node.call.name}));`,
      ];
  }
}

const guarded = (line: string, name: string, loops: number): string[] => [
  `const ${name} = guard(${labelIn(name, loops)});`,
  "try {",
  ...indent([line]),
  "} catch (error) {",
  `  throw ${name}.onCatch(error);`,
  "} finally {",
  `  ${name}.onFinally(seen);`,
  "}",
];

/** A string with the name and the counters of the enclosing loops. */
function labelIn(name: string, loops: number): string {
  const counters = Array.from({ length: loops }, (_, loop) => `.\${i${loop}}`).join("");
  return loops > 0 ? `\`${name}${counters}\`` : `"${name}"`;
}

function expression(node: Expression, loops: number): string {
  if ("members" in node) {
    const members = node.members.map((member) => `${expression(member, loops)},`);
    return [`Promise.${node.kind}([`, ...indent(members), "])"].join("\n");
  }
  if (node.kind === "then") return `${call(node.call, loops)}.then((value) => ["then", value])`;
  if (node.kind !== "branch") return call(node, loops);
  return ["(async () => {", ...indent(functionBody(node.body, loops)), "})()"].join("\n");
}

function call(node: Call, loops: number): string {
  const label = labelIn(node.name, loops);
  const key = loops > 0 && `key: ${label}`;
  switch (node.kind) {
    case "step": {
      const takes = node.takes && `takes: () => ${node.takes}`;
      const throws = node.throws && `throws: ${node.throws}`;
      const { tries } = node;
      const planned = tries !== undefined && `tries: ${JSON.stringify(tries)}`;
      const effect = `effect(${label}, seen${options(takes, throws, planned)})`;
      const timeout = tries?.by === "StepTimeoutError" && "timeoutSeconds: 0.002";
      const backoff = `backoff: { kind: "Constant", delaySeconds: ${tries?.backoff} }`;
      const retries = tries !== undefined && `backoffLimit: ${tries.backoffLimit}, ${backoff}`;
      const delay = node.delay !== undefined && `delaySeconds: ${node.delay}`;
      const startAt = node.startAt !== undefined && `startAt: at(${node.startAt})`;
      return `step("${node.name}", ${effect}${options(delay, startAt, timeout, retries, key)})`;
    }
    case "receive": {
      const timeout = `timeoutSeconds: ${node.timeout}`;
      if (node.isShared) return `receive("shared"${options(timeout, `key: ${label}`)})`;
      return `receive("${node.name}"${options(timeout, key)})`;
    }
    case "children": {
      const jobs = node.jobs.map(({ delay, fails }, index) => {
        const input = labelIn(`${node.name}/${index}`, loops);
        const work = fails ? "fails" : "succeeds";
        return `{ work: "${work}", input: ${input}, delaySeconds: ${delay} },`;
      });
      const end = `]${options(`onFailure: "${node.onFailure}"`, key)})`;
      return [`children("${node.name}", [`, ...indent(jobs), end].join("\n");
    }
  }
}

/** A last argument with these fields, or nothing if there are none. */
function options(...fields: (string | false | null)[]): string {
  const given = fields.filter(Boolean);
  return given.length === 0 ? "" : `, { ${given.join(", ")} }`;
}
