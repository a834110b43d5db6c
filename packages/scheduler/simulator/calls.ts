import type { EnqueuedJob, JobsPage, JobView, Scheduler } from "../src/index.ts";
import type { Host } from "./handlers.ts";
import type { Call, Journal, Request } from "./journal.ts";
import type { Input, Method, TransactionPlan } from "./scenario.ts";

// Makes the calls of a scenario, and records them.

/** The options that a scenario cannot give as they are. */
interface Options {
  readonly namespace?: string;
  readonly transaction?: TransactionPlan;
  readonly signal?: true;
  readonly cursor?: true;
}

const ABORT_MS = 500;

/** Resolves when the call has ended. Its entry in the journal then has its result or error. */
export async function makeCall(
  scheduler: Partial<Scheduler>,
  { method, args }: { readonly method: Method; readonly args: readonly unknown[] },
  host: Host,
): Promise<void> {
  const { journal, now } = host;
  const resolved: unknown[] = [];
  const call: Call = { process: host.id, from: now(), to: Infinity, method, args: resolved };
  const requests: Request[] = [];
  const [first] = args;
  const { transaction: plan, ...options } = (args[method === "send" ? 3 : 1] ?? {}) as Options;

  function tagged(given: EnqueuedJob): EnqueuedJob {
    const { namespace = "default" } = options;
    const tag = `job-${journal.requests.size}`;
    const after = given.after?.flatMap((id) => jobAt(id, journal, namespace)?.id ?? []);
    const input: Input = { ...(given.input as Input), tag };
    const job = { ...given, input, after: after?.length ? after : undefined };
    if (job.after === undefined) delete job.onDependencyFailure;
    requests.push({ call, namespace, job });
    journal.requests.set(tag, requests.at(-1) as Request);
    return job;
  }

  if (method === "enqueue") resolved.push(tagged(first as EnqueuedJob), options);
  else if (method === "enqueueMany") resolved.push((first as EnqueuedJob[]).map(tagged), options);
  else if (method === "handler") resolved.push(new Request(`http://localhost/api/${first}`));
  else if (method === "jobs") resolved.push(nextPage(first as Options, journal));
  else if (typeof first === "string" && first.startsWith("#")) {
    const { id = "unknown", namespace } = jobAt(first, journal) ?? {};
    // The value of a message is the index of its call.
    const message = method === "send" ? [args[1], journal.calls.length] : [];
    resolved.push(id, ...message, {
      ...options,
      namespace,
      ...(options.signal && { signal: abortSoon(host) }),
    });
  } else resolved.push(...(plan === undefined ? args : [first, options]));

  const send = (values: readonly unknown[]): Promise<unknown> =>
    Reflect.apply(scheduler[method] as CallableFunction, scheduler, values);
  async function sendInTransaction({ ms, rollsBack }: TransactionPlan): Promise<unknown> {
    if (host.begin === undefined) return send(resolved);
    call.transaction = rollsBack ? "rollback" : "commit";
    const { client, commit, rollBack } = await host.begin();
    try {
      const result = await send([
        ...resolved.slice(0, -1),
        { ...(resolved.at(-1) as object), transaction: client },
      ]);
      await new Promise<void>((resolve) => host.process.after(ms, resolve));
      return rollsBack ? undefined : await commit().then(() => result);
    } finally {
      rollBack();
    }
  }

  journal.calls.push(call);
  try {
    const result = await (plan === undefined ? send(resolved) : sendInTransaction(plan));
    call.result = result instanceof Response ? result.status : result;
    const views = [result].flat() as JobView[];
    for (const [i, request] of requests.entries()) request.stored = views[i] as JobView;
  } catch (error) {
    call.error = error;
  }
  call.to = Math.min(call.to, now());
}

/** The Job that an argument such as `#2` stands for. `#busy` is one that runs, or else the last. */
function jobAt(argument: string, { requests, attempts }: Journal, namespace?: string) {
  const jobs = [...requests].flatMap(([tag, { stored, namespace: own }]) =>
    stored?.isNew && own === (namespace ?? own) ? { tag, id: stored.id, namespace: own } : [],
  );
  if (argument !== "#busy") return jobs.at(Number(argument.slice(1)) % jobs.length);
  const running = attempts.filter(({ to, abortedAt }) => Math.min(to, abortedAt) === Infinity);
  return jobs.findLast((job) => running.some(({ tag }) => tag === job.tag)) ?? jobs.at(-1);
}

/** With `cursor`, the query continues the last list. */
function nextPage({ cursor, ...query }: Options, { calls }: Journal): object {
  const last = cursor && calls.findLast(({ method, result }) => method === "jobs" && result);
  if (!last) return query;
  return {
    ...(last.args[0] as object),
    offset: undefined,
    cursor: (last.result as JobsPage).cursor,
  };
}

function abortSoon({ process }: Host): AbortSignal {
  const controller = new AbortController();
  process.after(ABORT_MS, () => controller.abort());
  return controller.signal;
}
