import type { CronJobInput, JobTemplate, WorkDefinition } from "@mesh/scheduler";
import { Inject } from "@nestjs/common";

/** The injection token of the `Scheduler`. */
export const SCHEDULER: symbol = Symbol.for("@mesh/nestjs/scheduler");

/** A registered symbol, so that the ESM and CommonJS builds read each other's metadata. */
const DECLARATIONS = Symbol.for("@mesh/nestjs/declarations");

/** Everything that `defineWork` takes, except the handler. A contract is such a value. */
export type WorkOptions = Omit<WorkDefinition, "handler">;

/** A schedule whose handler is the decorated method. */
export type ScheduleOptions = Omit<CronJobInput, "jobTemplate"> & {
  readonly jobTemplate?: Omit<JobTemplate, "work"> | undefined;
};

/** What the decorators of one method declare. */
export interface Declaration {
  readonly work?: { readonly name: string; readonly options: WorkOptions } | undefined;
  readonly schedules: readonly ScheduleOptions[];
  /** The handlers whose `onFailed` it is. */
  readonly onFailedOf?: readonly string[] | undefined;
}

/** Injects the `Scheduler`. */
export function InjectScheduler(): PropertyDecorator & ParameterDecorator {
  return Inject(SCHEDULER);
}

/** Makes a method the handler of the Jobs with this `work` name. It gets a `HandlerContext`. */
export function Work(name: string, options: WorkOptions = {}): MethodDecorator {
  if (typeof name !== "string" || typeof options !== "object" || "handler" in Object(options)) {
    throw new TypeError('@Work takes a name, and options without a handler: write @Work("mail")');
  }
  return declaring(({ work, schedules }) => {
    if (work === undefined) return { work: { name, options }, schedules };
    throw new TypeError(`@Work("${name}") shares a method with "${work.name}": add a method`);
  });
}

/** Runs a method on a schedule. Without `@Work`, the handler is named after the schedule. */
export function Schedule(options: ScheduleOptions): MethodDecorator {
  if (typeof options?.name !== "string" || "work" in Object(options.jobTemplate)) {
    const example = '@Schedule({ name: "nightly", schedule: "0 2 * * *" })';
    throw new TypeError(`@Schedule takes a name, and no jobTemplate.work: write ${example}`);
  }
  return declaring(({ work, schedules }) => ({ work, schedules: [options, ...schedules] }));
}

/** Makes a method the `onFailed` of the handler with this name. It receives the `FailedJob`. */
export function OnFailed(work: string): MethodDecorator {
  if (typeof work !== "string") {
    throw new TypeError('@OnFailed takes the name of a handler: write @OnFailed("mail")');
  }
  return declaring(({ schedules, onFailedOf = [] }) => ({
    schedules,
    onFailedOf: [work, ...onFailedOf],
  }));
}

/** The decorated methods of an instance or prototype, including inherited ones. */
export function declarationsOf(target: unknown): ReadonlyMap<string | symbol, Declaration> {
  if (typeof target !== "object" || target === null) return new Map();
  return new Map([...declarationsOf(Object.getPrototypeOf(target)), ...ownDeclarations(target)]);
}

function ownDeclarations(target: object): Map<string | symbol, Declaration> {
  return Reflect.getOwnMetadata(DECLARATIONS, target) ?? new Map();
}

/** Metadata is kept on the prototype, because another decorator may replace the function. */
function declaring(change: (before: Declaration) => Declaration): MethodDecorator {
  return (target, method, descriptor) => {
    if (typeof target === "function" || typeof descriptor?.value !== "function") {
      const fix = "use an instance method, and enable experimentalDecorators";
      throw new TypeError(`@Work and @Schedule cannot decorate ${String(method)}: ${fix}`);
    }
    const declarations = ownDeclarations(target);
    const before = declarations.get(method) ?? { schedules: [] };
    declarations.set(method, { ...before, ...change(before) });
    Reflect.defineMetadata(DECLARATIONS, declarations, target);
  };
}
