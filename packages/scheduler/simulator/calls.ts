import type { EnqueuedJob, JobView, Scheduler } from "../src/index.ts";
import type { Call, Journal, Request } from "./journal.ts";
import type { Input, Method } from "./scenario.ts";

// Makes the calls of a scenario, and records them.

type Options = { readonly namespace?: string } | undefined;

/** Returns the journal's entry, which gets its result or error when the call has ended. */
export function makeCall(
  scheduler: Scheduler,
  { method, args }: { readonly method: Method; readonly args: readonly unknown[] },
  journal: Journal,
  now: () => number,
): Call {
  const resolved: unknown[] = [];
  const call: Call = { from: now(), to: Infinity, method, args: resolved };
  const requests: Request[] = [];
  const [first, options] = args as readonly [unknown, Options];

  function tagged(given: EnqueuedJob): EnqueuedJob {
    const namespace = options?.namespace ?? "default";
    const tag = `job-${journal.requests.size}`;
    const after = given.after?.flatMap((id) => jobAt(id, journal, namespace)?.id ?? []);
    const input: Input = { ...(given.input as Input), tag };
    const job = { ...given, input, after: after?.length ? after : undefined };
    requests.push({ call, namespace, job });
    journal.requests.set(tag, requests.at(-1) as Request);
    return job;
  }

  if (method === "enqueue") resolved.push(tagged(first as EnqueuedJob), options);
  else if (method === "enqueueMany") resolved.push((first as EnqueuedJob[]).map(tagged), options);
  else if (method === "handler") resolved.push(new Request(`http://localhost/api/${first}`));
  else if (typeof first === "string" && first.startsWith("#")) {
    const { id = "unknown", namespace } = jobAt(first, journal) ?? {};
    resolved.push(id, { ...options, namespace });
  } else resolved.push(...args);

  journal.calls.push(call);
  (Reflect.apply(scheduler[method], scheduler, resolved) as Promise<unknown>)
    .then(
      (result) => {
        call.result = result instanceof Response ? result.status : result;
        const views = [result].flat() as JobView[];
        for (const [i, request] of requests.entries()) request.stored = views[i] as JobView;
      },
      (error: unknown) => {
        call.error = error;
      },
    )
    .finally(() => {
      call.to = now();
    });
  return call;
}

/** The Job that an argument such as `#2` stands for. */
function jobAt(argument: string, { requests }: Journal, namespace?: string) {
  const jobs = [...requests.values()].flatMap(({ stored, namespace: own }) =>
    stored?.isNew && own === (namespace ?? own) ? { id: stored.id, namespace: own } : [],
  );
  return jobs[Number(argument.slice(1)) % jobs.length];
}
