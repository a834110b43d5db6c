import { safeParseImageReference } from "@mesh/declaration";
import type { Engine, ImageStore, StoredImage } from "../engine/engine.ts";
import { messageOf } from "../engine/errors.ts";
import type { Journal, PulledImage } from "../journal/journal.ts";
import { type Clock, pause } from "../runtime/clock.ts";
import type { Log } from "../runtime/log.ts";
import type { HostSettings } from "../runtime/settings.ts";

// The engine is shared with the host's owner, so an image is removed only if the journal says that
// this agent's pull added it, and added every name that it has now. In doubt, an image stays.

export interface ImagePruner {
  /** The engine, which also records the images that it pulls and uses. */
  readonly engine: Engine;
  /** Prunes from time to time until the agent stops. */
  watch(isDiskFull: () => boolean): Promise<void>;
}

export interface PrunerContext {
  readonly engine: Engine;
  readonly journal: Journal;
  readonly clock: Clock;
  readonly log: Log;
  readonly settings: Pick<HostSettings, "pruneImagesAfterSeconds">;
  readonly signal: AbortSignal;
}

interface Pruning extends PrunerContext {
  readonly store: ImageStore;
  /** The images of the containers that are being prepared, once for each. */
  readonly wanted: string[];
  /** Resolves when the removal in progress has ended. */
  removal: Promise<void>;
}

const CHECK_MS = 10_000;
const LONGEST_INTERVAL_MS = 3_600_000;
/** On a full disk, an image is kept only for long enough to create its container. */
const FULL_DISK_KEEP_MS = 60_000;

export function createImagePruner(context: PrunerContext): ImagePruner {
  const { engine } = context;
  if (engine.images === undefined) return { engine, watch: async () => undefined };
  const pruning = { ...context, store: engine.images, wanted: [], removal: Promise.resolve() };
  return {
    engine: { ...engine, ensureImage: recordingEnsure(pruning) },
    watch: (isDiskFull) => watch(pruning, isDiskFull),
  };
}

function recordingEnsure(pruning: Pruning): Engine["ensureImage"] {
  const { engine, store, wanted, log } = pruning;
  return async (image, options) => {
    const warn = (error: unknown): undefined => {
      log.warn({ image, reason: messageOf(error) }, "cannot record the use of an image");
    };
    let before: readonly StoredImage[] | undefined;
    const beforePull = async (): Promise<void> => {
      before = await store.list().catch(warn);
    };
    wanted.push(image);
    try {
      await pruning.removal;
      await engine.ensureImage(image, { ...options, beforePull });
      await recordUse(pruning, image, before).catch(warn);
    } finally {
      wanted.splice(wanted.indexOf(image), 1);
    }
  };
}

/** `before` is what the engine held before the pull, if there was one. */
async function recordUse(
  { store, journal, clock, signal }: Pruning,
  image: string,
  before: readonly StoredImage[] | undefined,
): Promise<void> {
  const found = await store.find(image);
  if (found === undefined || signal.aborted) return;
  const { id } = found;
  const known = journal.image(id);
  if (known === undefined && (before?.some((one) => one.id === id) ?? true)) return;
  const name = nameOf(image);
  // A tag that somebody else has set stays theirs when a pull moves it to a newer image.
  const isTheirs = before?.some(
    (one) => one.names.map(nameOf).includes(name) && !journal.image(one.id)?.names.includes(name),
  );
  const added = before === undefined ? [] : [repositoryOf(image), ...(isTheirs ? [] : [name])];
  const names = [...new Set([...(known?.names ?? []), ...added])];
  journal.putImage({ id, names, usedAt: clock.now() });
}

async function watch(pruning: Pruning, isDiskFull: () => boolean): Promise<void> {
  const { clock, signal, log, settings } = pruning;
  const { pruneImagesAfterSeconds: afterSeconds } = settings;
  if (afterSeconds === "never") return;
  let prunedAt = -Infinity;
  for (await pause(clock, CHECK_MS, signal); !signal.aborted;) {
    const keepMs = Math.min(afterSeconds * 1000, isDiskFull() ? FULL_DISK_KEEP_MS : Infinity);
    if (clock.elapsed() - prunedAt >= Math.min(keepMs / 2, LONGEST_INTERVAL_MS)) {
      prunedAt = clock.elapsed();
      await prune(pruning, keepMs).catch((error: unknown) => {
        if (!signal.aborted) log.warn({ reason: messageOf(error) }, "cannot prune images");
      });
    }
    await pause(clock, CHECK_MS, signal);
  }
}

async function prune(pruning: Pruning, keepMs: number): Promise<void> {
  const { store, journal, clock, signal, log, wanted } = pruning;
  const ids = journal.images().map(({ id }) => id);
  if (ids.length === 0) return;
  const used = new Set(await store.usedIds());
  for (const image of declaredImages(journal)) used.add((await store.find(image))?.id ?? "");
  for (const id of ids) {
    const found = await store.find(id);
    signal.throwIfAborted();
    const record = journal.image(id) as PulledImage;
    const unusedMs = clock.now() - record.usedAt;
    if (wanted.some((image) => record.names.includes(repositoryOf(image)))) continue;
    if (found === undefined) journal.removeImage(id);
    else if (used.has(id) || unusedMs < 0) journal.putImage({ ...record, usedAt: clock.now() });
    else if (unusedMs >= keepMs && found.names.every((one) => record.names.includes(nameOf(one)))) {
      pruning.removal = remove(pruning, found).catch((error: unknown) => {
        log.warn({ ...found, reason: messageOf(error) }, "cannot remove an unused image");
      });
      await pruning.removal;
    }
  }
}

/** An engine removes an image that has several names only by force, or name by name. */
async function remove(
  { store, journal, log, signal }: Pruning,
  { id, names }: StoredImage,
): Promise<void> {
  for (const name of names) if ((await store.find(name))?.id === id) await store.remove(name);
  // Removal by id would also take a tag that somebody has set just now.
  if ((await store.find(id))?.names.length === 0) await store.remove(id);
  if ((await store.find(id)) !== undefined || signal.aborted) return;
  journal.removeImage(id);
  log.info({ id, names }, "removed an unused image");
}

/** The images of modules, which must be able to start while the registry is unreachable. */
function declaredImages(journal: Journal): ReadonlySet<string> {
  const declared = (journal.declaration()?.modules ?? []).flatMap(({ resources }) => resources);
  const installed = [...journal.schedules(), ...journal.runs()].map(({ resource }) => resource);
  const all = [...declared, ...installed];
  return new Set(all.flatMap((resource) => (resource.type === "container" ? resource.image : [])));
}

/** A tag in full. A digest counts as its repository, because every pull from there adds one. */
function nameOf(image: string): string {
  const parsed = safeParseImageReference(image);
  return parsed.ok ? parsed.value.canonical.replace(/@.*/, "") : image;
}

const repositoryOf = (image: string): string => nameOf(image).replace(/:[^:/]*$/, "");
