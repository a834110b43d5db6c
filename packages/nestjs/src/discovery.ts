import {
  type BatchContext,
  type CronJobInput,
  type FailedJob,
  type JobContext,
  replayAfterWait,
  type UndoContext,
} from "@mesh/scheduler";
import { ContextIdFactory, type DiscoveryService, ModuleRef } from "@nestjs/core";
import { declarationsOf } from "./decorators.ts";
import type { WorkOption } from "./options.ts";

export type Provider = ReturnType<DiscoveryService["getProviders"]>[number];

/** What a decorated method is called with. */
type Argument = JobContext | readonly BatchContext[] | FailedJob | UndoContext;

export interface Discovered {
  readonly work: WorkOption;
  readonly schedules: readonly CronJobInput[];
}

/**
 * The `given` handlers and what the providers' classes declare. It needs no instances, so a
 * provider with handlers can itself inject the scheduler.
 */
export function discover(providers: readonly Provider[], given: WorkOption = {}): Discovered {
  const work = new Map(Object.entries(given));
  const locations = new Map<string, string>();
  const schedules: CronJobInput[] = [];
  for (const provider of providers) {
    for (const [method, declared] of declarationsOf(prototypeOf(provider))) {
      const location = `${String(provider.name)}.${String(method)} in ${provider.host?.name}`;
      const names = declared.work
        ? [declared.work.name]
        : declared.schedules.map(({ name }) => name);
      for (const name of new Set(names)) {
        const contract = declared.work?.options["~contract"];
        const known = Object(work.get(name));
        const isOwnContract =
          contract && known["~contract"] === contract && !known.handler && !known.batch;
        if (work.has(name) && !isOwnContract) {
          const both = `${locations.get(name) ?? "the work option"} and ${location}`;
          const fix = "rename one, or provide the class in one module only";
          throw new TypeError(`the handler "${name}" is declared by ${both}: ${fix}`);
        }
        locations.set(name, location);
        const { batch, ...options } = declared.work?.options ?? {};
        const handler = handlerOf(provider, method);
        const own = batch === undefined ? { handler } : { batch: { ...batch, handler } };
        work.set(name, { ...options, ...own } as WorkOption[string]);
      }
      for (const schedule of declared.schedules) {
        const jobTemplate = { ...schedule.jobTemplate, work: declared.work?.name ?? schedule.name };
        schedules.push({ ...schedule, jobTemplate });
      }
    }
  }
  for (const provider of providers) addHooks(work, provider);
  return { work: Object.fromEntries(work), schedules };
}

function addHooks(work: Map<string, WorkOption[string]>, provider: Provider): void {
  const definitionOf = (name: string, where: string) => {
    const known = work.get(name);
    if (typeof known === "object" && ("handler" in known || "batch" in known)) return known;
    throw new TypeError(`${where} has no handler: declare it with @Work or defineWork`);
  };
  for (const [method, { onFailedOf = [], undoOf = [] }] of declarationsOf(prototypeOf(provider))) {
    const location = `${String(provider.name)}.${String(method)}`;
    for (const name of onFailedOf) {
      const where = `@OnFailed("${name}") of ${location}`;
      const known = definitionOf(name, where);
      if (known.onFailed) throw new TypeError(`${where} is the handler's second hook: keep one`);
      work.set(name, { ...known, onFailed: handlerOf(provider, method) });
    }
    for (const { work: name, step } of undoOf) {
      const where = `@Undo("${name}", "${step}") of ${location}`;
      const known = definitionOf(name, where);
      if (known.batch) throw new TypeError(`${where} names a batch, which has no steps: remove it`);
      if (Object.hasOwn(known.undo ?? {}, step))
        throw new TypeError(`${where} is the step's second undo function: keep one`);
      work.set(name, { ...known, undo: { ...known.undo, [step]: handlerOf(provider, method) } });
    }
  }
}

/** Throws for decorated methods that turned up only when a factory had run. */
export function checkFactories(providers: readonly Provider[]): void {
  const known = new Set(providers.flatMap((one) => [...declarationsOf(prototypeOf(one)).values()]));
  for (const { instance, name } of providers) {
    if ([...declarationsOf(instance).values()].every((one) => known.has(one))) continue;
    const fix = "use its class as the token, or provide it with useClass";
    throw new TypeError(`the factory of ${String(name)} hides @Work or @Schedule methods: ${fix}`);
  }
}

/** Throws for a singleton's decorated getter that returns no function. Others have no instance. */
export function checkMethods(providers: readonly Provider[]): void {
  for (const provider of providers.filter(isSingleton)) {
    for (const method of declarationsOf(prototypeOf(provider)).keys()) {
      // A test double from a factory may lack the method.
      if (method in Object(provider.instance)) methodOf(provider, provider.instance, method);
    }
  }
}

function isSingleton(provider: Provider): boolean {
  return provider.isDependencyTreeStatic() && !provider.isTransient;
}

function prototypeOf({ isAlias, isFactory, token, metatype, instance }: Provider): unknown {
  if (isAlias) return undefined;
  if (isFactory) return typeof token === "function" ? token.prototype : undefined;
  return metatype?.prototype ?? instance;
}

function handlerOf(provider: Provider, method: string | symbol) {
  return async (context: Argument): Promise<unknown> => {
    const instance = isSingleton(provider)
      ? provider.instance
      : await resolveFor(provider, context);
    return methodOf(provider, instance, method).call(instance, context);
  };
}

function methodOf(
  provider: Provider,
  instance: Provider["instance"],
  method: string | symbol,
): (context: Argument) => unknown {
  const value = instance[method];
  if (typeof value === "function") return value;
  const name = `${String(provider.name)}.${String(method)}`;
  throw new TypeError(`${name} is not a function: decorate a method, not a getter`);
}

/** Each run of the handler is a request of its own, in which `REQUEST` is its argument. */
function resolveFor(provider: Provider, context: Argument): Promise<unknown> {
  replayAfterWait(context);
  const moduleRef = provider.host?.getProviderByKey(ModuleRef).instance as ModuleRef;
  const contextId = ContextIdFactory.create();
  moduleRef.registerRequestByContextId(context, contextId);
  return moduleRef.resolve(provider.token, contextId);
}
