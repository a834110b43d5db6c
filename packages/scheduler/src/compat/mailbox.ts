// Provides the internal `Mailbox` for any store. For a caller's own store, or a method that a
// wrapper has replaced, it falls back to the public `Store`. That interface cannot tell when a
// message was sent, or whether it is late.

import { byKeyText } from "../model/records.ts";
import { internalOf, type Mailbox } from "../stores/internal.ts";
import type { Store } from "../stores/store.ts";
import { partsOf } from "./fallbacks.ts";

export function mailboxOf(store: Store): Mailbox {
  const own = internalOf(store).waits;
  const fallback = publicMailbox(store);
  if (own === undefined || store.waits === undefined) return fallback;
  const { mailbox, replaces } = own;
  return {
    ...mailbox,
    send: (store.waits.send === replaces.send ? mailbox : fallback).send,
    loadJobs: (store.loadJobs === replaces.loadJobs ? mailbox : fallback).loadJobs,
  };
}

function publicMailbox(store: Store): Mailbox {
  const { waits, jobData } = partsOf(store);
  const mayHaveUnread = store.waits !== undefined;
  return {
    send: async (job, message, transaction) => ({
      status: await waits.send(job, message, transaction),
    }),
    unread: async (job) =>
      (await waits.unreadNames(job)).map((name) => ({ name, key: "", sentAt: -Infinity })),
    loadJobs: async (keys) =>
      (await store.loadJobs(keys)).map((record) => ({ record, mayHaveUnread, isWatched: false })),
    noticed: async (limit) => [...byKeyText(await waits.notices(limit)).values()],
    async watchEnds(jobs) {
      for (const job of jobs) await waits.watch(job);
      return jobs;
    },
    addMark: async (job, name) =>
      (await waits.outcome(job, name)) === undefined &&
      jobData.writeStep(job, { kind: "outcome", name, value: "{}", at: store.now() }),
  };
}
