import { isDeepStrictEqual } from "node:util";
import { checkFlowLimits } from "@mesh/concurrency";
import type { Check, Diagnostic } from "@mesh/input";
import { isPlainMap, listOf, mapOf, problem, quote, wholeNumber } from "@mesh/input";
import { createJob, type JobSpecError } from "@mesh/jobs";
import { isContract } from "../model/contract.ts";
import { hookNamesOf } from "../model/failure-hook.ts";
import type { RegisterOptions, WorkDefinition } from "../model/handler.ts";
import type { WorkByName } from "../model/handler-context.ts";
import { storablePolicy } from "../model/spec.ts";
import { anyValue, check, keyName, satisfying, TEMPLATE, workName } from "./input.ts";
import { queueLimits, queueMembers } from "./queues.ts";

export const callable = satisfying((value) => typeof value === "function", "a function");

export const hasCall = (name: string) => (value: unknown) =>
  typeof (value as Record<string, unknown> | null)?.[name] === "function";

/** Checks the option `work`. */
export const handlers: Check = (value, pointer, problems) => {
  mapOf({}, {}, { open: true })(value, pointer, problems);
  for (const [name, handler] of Object.entries(value ?? {})) {
    workName(name, pointer, problems);
    (isPlainMap(handler) ? definition : callable)(handler, `${pointer}/${name}`, problems);
  }
  hookNames(value, pointer, problems);
};

interface Declared extends RegisterOptions {
  readonly work: WorkByName;
}

/** Checks the arguments of `register`, alone and together with what the scheduler has. */
export function checkRegistration(
  before: Declared,
  work: WorkByName,
  options: RegisterOptions | undefined,
): void {
  const refusal = "register received invalid arguments";
  check(options ?? {}, mapOf({}, { queues: queueLimits }), refusal);
  check({ work }, mapOf({ work: handlers }), refusal);
  const queues = options?.queues ?? {};
  const isConsistent: Check = (all, pointer, problems) => {
    const refuse = (at: string, message: string, help: string): void => {
      problems.push(problem("name.invalid", at, message, { help }));
    };
    for (const name of Object.keys(work).filter((one) => Object.hasOwn(before.work, one))) {
      if (implementsContract(work[name], before.work[name])) continue;
      refuse(`/work/${name}`, "is already registered", "register each handler once");
    }
    for (const [name, limits] of Object.entries(before.queues ?? {})) {
      if (!Object.hasOwn(queues, name) || isDeepStrictEqual(limits, queues[name])) continue;
      refuse(`/queues/${name}`, "already has other limits", "change them with setLimits");
    }
    hookNames((all as Declared).work, "/work", problems);
    queueMembers(all, pointer, problems);
  };
  const all = { work: { ...before.work, ...work }, queues: { ...before.queues, ...queues } };
  check(all, isConsistent, refusal);
}

/** Whether a handler is added to the contract that a scheduler has. */
const implementsContract = (added: unknown, known: unknown): boolean =>
  isContract(known) && !isContract(added) && Object(added)["~contract"] === known["~contract"];

function hookNames(work: unknown, pointer: string, problems: Diagnostic[]): void {
  for (const [owner, given] of Object.entries(work ?? {})) {
    for (const name of hookNamesOf(owner, Object(given))) {
      if (!Object.hasOwn(work as object, name)) continue;
      const taken = `is the name under which ${name.slice(owner.length + 1)} of ${owner} runs`;
      problems.push(problem("name.invalid", `${pointer}/${name}`, taken, { help: "rename it" }));
    }
  }
}

function definition(value: unknown, pointer: string, problems: Diagnostic[]): void {
  const { input: _, group: __, ...defaultFields } = TEMPLATE;
  const { defaults, concurrency, rateLimit, ordered } = value as WorkDefinition;
  const limitFields = { concurrency: anyValue, rateLimit: anyValue, ordered: anyValue };
  const before = problems.length;
  const hasBatch = Object(value).batch !== undefined;
  mapOf(isContract(value) || hasBatch ? {} : { handler: callable }, {
    ...(!isContract(value) && { handler: callable }),
    batch,
    ...limitFields,
    queue: workName,
    input: schema,
    result: schema,
    progress: schema,
    stream: schema,
    messages,
    middleware: listOf(callable),
    errors: errorClasses,
    onSucceeded: callable,
    onError: callable,
    onFailed: callable,
    undo,
    defaults: mapOf({}, defaultFields),
  })({ ...Object(value), "~contract": undefined }, pointer, problems);
  if (hasBatch) besideBatch(value, pointer, problems);
  problems.push(...checkFlowLimits({ concurrency, rateLimit, ordered }, pointer));
  if (problems.length > before) return;
  try {
    const spec = storablePolicy({ ...defaults, name: "defaults" });
    createJob(spec, { jobId: "check", namespace: "check", now: 0 });
  } catch (error) {
    for (const found of (error as JobSpecError).diagnostics) {
      problems.push({ ...found, pointer: `${pointer}/defaults${found.pointer}` });
    }
  }
}

const MAX_BATCH_SIZE = 1_000;
const MAX_BATCH_WAIT_SECONDS = 3_600;

const batch = mapOf(
  { size: wholeNumber(1, MAX_BATCH_SIZE), handler: callable },
  {
    waitSeconds: satisfying(
      (value) => typeof value === "number" && value >= 0 && value <= MAX_BATCH_WAIT_SECONDS,
      `a number from 0 to ${MAX_BATCH_WAIT_SECONDS}`,
    ),
  },
);

function besideBatch(value: unknown, pointer: string, problems: Diagnostic[]): void {
  for (const field of ["handler", "undo", "messages", "errors"]) {
    if (Object(value)[field] === undefined) continue;
    const reason = field === "handler" ? "batch has its own" : "a batch has no steps or waits";
    const details = { help: `remove one of them: ${reason}` };
    problems.push(
      problem("shape.type", `${pointer}/${field}`, "cannot be combined with batch", details),
    );
  }
}

const schema = satisfying(
  (value) => hasCall("validate")(Object(value)["~standard"]),
  "a Standard Schema, as from zod or valibot",
);

function messages(value: unknown, pointer: string, problems: Diagnostic[]): void {
  if (!isPlainMap(value) || "~standard" in value) {
    const details = { found: quote(value), help: "write messages: { approval: schema }" };
    problems.push(problem("shape.type", pointer, "must be a map of schemas by name", details));
    return;
  }
  for (const [name, given] of Object.entries(value)) {
    keyName(name, pointer, problems);
    schema(given, `${pointer}/${name}`, problems);
  }
}

function undo(value: unknown, pointer: string, problems: Diagnostic[]): void {
  if (!isPlainMap(value)) {
    const details = { found: quote(value), help: "write undo: { hotel: cancelBooking }" };
    problems.push(problem("shape.type", pointer, "must be a map of functions by step", details));
    return;
  }
  for (const [name, given] of Object.entries(value)) {
    keyName(name, pointer, problems);
    callable(given, `${pointer}/${name}`, problems);
  }
}

/** A stored error names its class. */
function errorClasses(value: unknown, pointer: string, problems: Diagnostic[]): void {
  const isClass = (item: unknown): boolean => typeof item === "function" && "prototype" in item;
  const before = problems.length;
  listOf(satisfying(isClass, "a class"))(value, pointer, problems);
  if (problems.length > before) return;
  const names = [...new Set(value as WorkDefinition["errors"])].map(({ name }) => name);
  const repeated = names.find((name, index) => names.indexOf(name) < index);
  if (repeated === undefined) return;
  const message = `has two classes with the name ${quote(repeated)}`;
  problems.push(problem("name.invalid", pointer, message, { help: "rename one" }));
}
