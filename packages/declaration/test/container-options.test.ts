import { expect, it } from "vitest";
import { compareManifests, parseManifest, safeParseManifest } from "../src/index.ts";

const image = `busybox@sha256:${"0".repeat(64)}`;
const job = (fields: object) => ({ name: "report", image, ...fields });
const limits = (limits: unknown, requests = {}) => ({ resources: { ...requests, limits } });

function errorsOf(manifest: object) {
  const parsed = safeParseManifest(manifest);
  return parsed.ok ? [] : parsed.diagnostics.map(({ code }) => code);
}

it.each([
  [{ entrypoint: [], imagePullPolicy: "Never", disconnectToleranceSeconds: 86_400 }, []],
  [limits({ cpu: "none", memory: "128Mi" }), []],
  [limits({ memory: "64Mi" }, { memory: "32Mi" }), []],
  [limits({ memory: "64Mi" }), ["quantity.below-request"]],
  [limits({ cpu: "1" }, { cpu: "2" }), ["quantity.below-request"]],
  [limits({ cpu: "0" }), ["quantity.zero"]],
  [limits({ cpu: true }), ["quantity.type"]],
  [limits("none"), ["shape.type"]],
  [{ entrypoint: "sh" }, ["shape.type"]],
  [{ waitForBackground: true }, []],
  [{ waitForBackground: "yes" }, ["shape.type"]],
  [{ entryPoint: ["sh"] }, ["shape.unknown-key"]],
  [{ entrypoint: ["s\0h"] }, ["command.control-char"]],
  [{ imagePullPolicy: "always" }, ["shape.enum"]],
  [{ disconnectToleranceSeconds: 0 }, ["limit.range"]],
  [{ disconnectToleranceSeconds: 86_401 }, ["limit.range"]],
])("a Job or jobTemplate with %j has the errors %j", (fields, codes) => {
  expect(errorsOf(job(fields))).toEqual(codes);
  const jobTemplate = { image, ...fields };
  expect(errorsOf({ name: "report", schedule: "0 3 * * *", jobTemplate })).toEqual(codes);
});

it.each([
  [{}, ["/resources/memory"]],
  [{ memory: "2Mi" }, ["/resources/limits/memory"]],
  [{ memory: "6Mi" }, []],
  [{ memory: "none" }, []],
])("a request of 1Mi with the limits %j has warnings at %j", (given, pointers) => {
  const parsed = safeParseManifest(job(limits(given, { memory: "1Mi" })));
  expect(parsed).toMatchObject({ ok: true, warnings: pointers.map((pointer) => ({ pointer })) });
});

it.each([
  [{ entrypoint: ["sh"] }, "bound.option"],
  [{ imagePullPolicy: "Always" }, "shape.unknown-key"],
  [limits({ cpu: "none" }), "shape.unknown-key"],
])("a module's container cannot have %j (R7)", (fields, code) => {
  const resources = [{ type: "container", ...job(fields) }];
  expect(errorsOf({ module: "app", version: 1, resources })).toEqual([code]);
});

it.each([
  [{}, limits({ cpu: "0.1" }), [["resources.limits.cpu", "none", "0.1"]]],
  [{ resources: { cpu: "2" } }, limits({ cpu: "2000m" }, { cpu: "2" }), []],
  [{ resources: { cpu: "2" } }, { resources: { cpu: "1" } }, [["resources.cpu", "2", "1"]]],
  [{}, limits({ cpu: "none" }), []],
  [limits({ memory: "1Gi" }), {}, [["resources.limits.memory", "1Gi", "none"]]],
  [{ resources: { memory: "128Mi" } }, {}, [["resources.limits.memory", "128Mi", "none"]]],
  [{}, { entrypoint: [] }, [["entrypoint", undefined, []]]],
])("from %j to %j the changes are %j", (was, is, expected) => {
  const { changes, before } = compareManifests(parseManifest(job(was)), parseManifest(job(is)));
  expect(compareManifests(parseManifest(job(was)), before).changes).toEqual([]);
  expect(changes.map((one) => [one.path.join("."), one.before, one.after])).toEqual(expected);
});
