import type {
  BatchOptions,
  CronJobInput,
  FailedJobContext,
  JobTemplate,
  WorkDefinition,
} from "@mesh/scheduler";
import { Inject } from "@nestjs/common";

/** The injection token of the `Scheduler`. */
export const SCHEDULER: symbol = Symbol.for("@mesh/nestjs/scheduler");

/** A registered symbol, so that the ESM and CommonJS builds read each other's metadata. */
const DECLARATIONS = Symbol.for("@mesh/nestjs/declarations");

/** Everything that `defineWork` takes, except the handler. A contract is such a value. */
export type WorkOptions = Omit<WorkDefinition, "handler" | "onFailed"> & {
  // biome-ignore lint/suspicious/noExplicitAny: each contract declares its own input
  onFailed?(job: FailedJobContext<any>): unknown;
  /** Makes the method the handler of a batch, which gets a list of `BatchContext`. */
  readonly batch?: Omit<BatchOptions, "handler"> | undefined;
};

/** A schedule whose handler is the decorated method. */
export type ScheduleOptions = Omit<CronJobInput, "jobTemplate"> & {
  readonly jobTemplate?: Omit<JobTemplate, "work"> | undefined;
};

/** A method decorator that works with and without `experimentalDecorators`. */
type Decorator = MethodDecorator & ((method: object, context: { readonly kind: "method" }) => void);

/** What the decorators of one method declare. */
export interface Declaration {
  readonly work?: { readonly name: string; readonly options: WorkOptions } | undefined;
  readonly schedules: readonly ScheduleOptions[];
  /** The handlers whose `onFailed` it is. */
  readonly onFailedOf?: readonly string[] | undefined;
  /** The steps that it undoes. */
  readonly undoOf?: readonly { readonly work: string; readonly step: string }[] | undefined;
}

/** Injects the `Scheduler`. */
export function InjectScheduler(): PropertyDecorator & ParameterDecorator {
  return Inject(SCHEDULER);
}

/** Makes a method the handler of the Jobs with this `work` name. It gets a `HandlerContext`. */
export function Work(name: string, options: WorkOptions = {}): Decorator {
  const hasHandler = "handler" in Object(options) || "handler" in Object(options?.batch);
  if (typeof name !== "string" || typeof options !== "object" || hasHandler) {
    throw new TypeError('@Work takes a name, and options without a handler: write @Work("mail")');
  }
  return declaring("@Work", ({ work, schedules }) => {
    if (work === undefined) return { work: { name, options }, schedules };
    throw new TypeError(`@Work("${name}") shares a method with "${work.name}": add a method`);
  });
}

/** Runs a method on a schedule. Without `@Work`, the handler is named after the schedule. */
export function Schedule(options: ScheduleOptions): Decorator {
  if (typeof options?.name !== "string" || "work" in Object(options.jobTemplate)) {
    const example = '@Schedule({ name: "nightly", schedule: "0 2 * * *" })';
    throw new TypeError(`@Schedule takes a name, and no jobTemplate.work: write ${example}`);
  }
  return declaring("@Schedule", ({ work, schedules }) => ({
    work,
    schedules: [options, ...schedules],
  }));
}

/** Makes a method the `onFailed` of the handler with this name. It gets a `FailedJobContext`. */
export function OnFailed(work: string): Decorator {
  if (typeof work !== "string") {
    throw new TypeError('@OnFailed takes the name of a handler: write @OnFailed("mail")');
  }
  return declaring("@OnFailed", ({ schedules, onFailedOf = [] }) => ({
    schedules,
    onFailedOf: [work, ...onFailedOf],
  }));
}

/** Makes a method the `undo` function of a step of this handler. It gets an `UndoContext`. */
export function Undo(work: string, step: string): Decorator {
  if (typeof work !== "string" || typeof step !== "string") {
    throw new TypeError(
      '@Undo takes the names of a handler and a step: write @Undo("trip", "hotel")',
    );
  }
  return declaring("@Undo", ({ schedules, undoOf = [] }) => ({
    schedules,
    undoOf: [{ work, step }, ...undoOf],
  }));
}

/** The decorated methods of an instance or prototype, including inherited ones. */
export function declarationsOf(target: unknown): ReadonlyMap<string | symbol, Declaration> {
  const holders = prototypeChain(target).flatMap((one) => [one, ...methodsOf(one)]);
  return new Map(holders.flatMap((holder) => [...ownDeclarations(holder)]));
}

/** An object after its prototypes. */
function prototypeChain(target: unknown): readonly object[] {
  if (typeof target !== "object" || target === null) return [];
  return [...prototypeChain(Object.getPrototypeOf(target)), target];
}

/** The functions of a class's prototype, read without calling a getter. */
function methodsOf(target: object): readonly object[] {
  if (!Object.hasOwn(target, "constructor")) return [];
  return Reflect.ownKeys(target)
    .map((key) => Object.getOwnPropertyDescriptor(target, key)?.value)
    .filter((value) => typeof value === "function");
}

function ownDeclarations(holder: object): Map<string | symbol, Declaration> {
  return Reflect.getOwnMetadata(DECLARATIONS, holder) ?? new Map();
}

/**
 * A legacy decorator keeps its metadata on the prototype, because another decorator may replace the
 * function. A standard decorator does not get the prototype, so it keeps it on the function.
 */
function declaring(decorator: string, change: (before: Declaration) => Declaration): Decorator {
  const refusal = (method: string | symbol, reason: string): TypeError =>
    new TypeError(`${decorator} cannot decorate ${String(method)}: ${reason}`);

  function declare(holder: object, method: string | symbol, problem: string | undefined): void {
    if (problem !== undefined) throw refusal(method, `${problem}; use an instance method`);
    const declarations = ownDeclarations(holder);
    const before = declarations.get(method) ?? { schedules: [] };
    declarations.set(method, { ...before, ...change(before) });
    Reflect.defineMetadata(DECLARATIONS, declarations, holder);
  }

  return (target: object, member: string | symbol | object, descriptor?: PropertyDescriptor) => {
    if (typeof member !== "object") {
      return declare(target, member, legacyProblem(target, descriptor));
    }
    const context = member as ClassMethodDecoratorContext;
    declare(target, context.name, standardProblem(context));
    context.addInitializer(function () {
      if (prototypeChain(this).flatMap(methodsOf).includes(target)) return;
      throw refusal(context.name, `another decorator replaces it; put ${decorator} above it`);
    });
  };
}

/** A getter is accepted, because a decorator that binds a method replaces it by one. */
function legacyProblem(target: object, descriptor?: PropertyDescriptor): string | undefined {
  if (typeof target === "function") return "it is static, or a class";
  if (descriptor === undefined || "initializer" in descriptor) return "it is a field";
  if (typeof (descriptor.get ?? descriptor.value) === "function") return undefined;
  return "it is a setter, or a decorator below it returned no function";
}

function standardProblem(context: DecoratorContext): string | undefined {
  if (context.kind !== "method") return `it is a ${context.kind}`;
  if (context.static) return "it is static";
  return context.private ? "it is private" : undefined;
}
