// Without `app.enableShutdownHooks()`, Nest calls no hook on a signal, and Node.js ends the process
// in the middle of its Jobs. This file delays that end until they have drained.

const SIGNALS = ["SIGTERM", "SIGINT"] as const;

const drains = new Set<() => Promise<void>>();

/**
 * Calls `drain` before a signal that nothing else handles ends the process. Returns the function
 * that undoes this.
 */
export function drainOnSignal(drain: () => Promise<void>): () => void {
  drains.add(drain);
  stopListening();
  // This listener runs first and is removed by then, so the others act as if it had never existed.
  for (const signal of SIGNALS) process.prependOnceListener(signal, onSignal);
  return () => {
    drains.delete(drain);
    if (drains.size === 0) stopListening();
  };
}

function stopListening(): void {
  for (const signal of SIGNALS) process.off(signal, onSignal);
}

async function onSignal(signal: NodeJS.Signals): Promise<void> {
  if (process.listenerCount(signal) > 0) return;
  // A second signal ends the process at once.
  stopListening();
  await Promise.allSettled([...drains].map((drain) => drain()));
  process.kill(process.pid, signal);
}
