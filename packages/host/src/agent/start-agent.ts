import { setMaxListeners } from "node:events";
import { join, resolve } from "node:path";
import { pino } from "pino";
import { mappedAccounts, ownAccount } from "../containers/accounts.ts";
import { dockerEngine } from "../engine/docker/engine.ts";
import { repositoryOf } from "../engine/docker/podman-init.ts";
import type { Engine, LimitKind } from "../engine/engine.ts";
import { messageOf } from "../engine/errors.ts";
import { rawExecEngine } from "../engine/raw-exec/engine.ts";
import { sqliteJournal } from "../journal/sqlite.ts";
import { moduleFiles } from "../modules/files.ts";
import { secretFile } from "../modules/step-secrets.ts";
import { type Clock, systemClock } from "../runtime/clock.ts";
import type { Log } from "../runtime/log.ts";
import type { HostOffers, HostSettings } from "../runtime/settings.ts";
import { nodeClient } from "../server/client.ts";
import { limitedFetch } from "../server/limited-fetch.ts";
import { folderProbe } from "../tasks/folder-probe.ts";
import { type FolderCheck, folderCheck } from "../tasks/offered-folders.ts";
import { secretFiles } from "../tasks/secrets.ts";
import { type AgentConfig, prefersRuntimeFolder, RUNTIME_FOLDER, settingsOf } from "./config.ts";
import { protectDataDir } from "./data-dir.ts";
import { diskCheck } from "./health.ts";
import { startHost } from "./host.ts";
import { type KnownEngine, reachEngine, rememberEngine } from "./known-engine.ts";
import { exposedFolder } from "./offers.ts";

export interface RunningAgent {
  readonly node: string;
  hasImage(image: string): Promise<boolean>;
  /** Fetches the image unless it is there; rejects with the engine's reason. */
  pull(image: string): Promise<void>;
  /** Resolves with the reason if the agent had to end by itself: its records cannot be written. */
  readonly failed: Promise<unknown>;
  /**
   * Ends the agent. Its containers go on and are adopted at the next start; with
   * `stopWorkloads` they are stopped with grace and removed first.
   */
  stop(options?: { readonly stopWorkloads?: boolean | undefined }): Promise<void>;
}

/**
 * Starts a host's agent. It resolves as soon as the journal is open: an unreachable server is
 * retried, and so is an engine that it has reached before. Rejects with a `StartError`.
 */
export async function startAgent(given: AgentConfig): Promise<RunningAgent> {
  const { hostPrefix } = given;
  const config = {
    ...given,
    dataDir: resolve(given.dataDir),
    hostPrefix: hostPrefix === undefined ? undefined : resolve(hostPrefix),
  };
  const settings = settingsOf(config);
  const clock = config.clock ?? systemClock();
  const log = pino({ name: "agent", level: config.log ?? "info", base: { node: config.node } });
  const isAccount = (uid: number): boolean => [...journal.accounts().values()].includes(uid);
  const opened = await openEngine(config, { host: settings.host, clock, isAccount });
  const { engine, known, problem: engineProblem, unenforced } = opened;
  if (engine.kind !== config.engine.kind) {
    log.info({ socket: known?.socketPath }, `the engine on this socket is ${engine.kind}`);
  }
  warnOfImagesWithoutInit(config, engine, log);
  const storage = known?.storageFolders ?? [];
  const journal = sqliteJournal(join(config.dataDir, "journal.sqlite"));
  if (known !== undefined) rememberEngine(known, config.dataDir);
  const owner = { uid: process.getuid?.() ?? 0, gid: process.getgid?.() ?? 0 };
  const isRoot = owner.uid === 0;
  protectDataDir(config.dataDir, { hasOtherUsers: isRoot && !engine.isolates, log });
  const mapsAccounts = isRoot && config.accounts !== "own";
  if (mapsAccounts) warnOfAccounts(journal.accounts(), settings, log);
  if (!engine.isolates) {
    log.warn({}, "raw-exec: commands run as plain processes on this host, without isolation");
  }
  if (prefersRuntimeFolder(config) && !settings.secretsFolder.startsWith(RUNTIME_FOLDER)) {
    const help = "under systemd, set RuntimeDirectory=mesh-agent as in the shipped unit";
    const folder = settings.secretsFolder;
    log.warn({ folder, help }, `${RUNTIME_FOLDER} is not writable: secrets are kept on disk`);
  }
  const probes = new AbortController();
  setMaxListeners(0, probes.signal);
  const checkFolder = folderCheck(settings.offers, folderProbe({ signal: probes.signal }));
  warnOfOffers(settings.offers, { engine, log, checkFolder, signal: probes.signal });
  const host = startHost({
    settings,
    engine,
    engineProblem,
    unenforced,
    journal,
    clock,
    log,
    files: moduleFiles({
      roots: settings.bound.roots,
      prefix: config.hostPrefix,
      chown: isRoot,
    }),
    accounts: mapsAccounts
      ? mappedAccounts(journal, settings.bound.accountRange)
      : ownAccount(owner),
    secrets: secretFiles(settings.secretsFolder),
    secretStore: secretFile(join(config.dataDir, "step-secrets.json")),
    checkFolder,
    checkDisks: diskCheck([config.dataDir, settings.volumesFolder, ...storage]),
    client: nodeClient({
      node: config.node,
      baseUrl: config.serverUrl,
      token: config.token,
      joinToken: config.joinToken,
      tokenFile: join(config.dataDir, `${config.node}.token`),
      fetch: limitedFetch(settings.bound.maximum.declarationBytes),
    }),
  });
  return {
    node: config.node,
    hasImage: engine.hasImage,
    pull: host.pull,
    failed: host.failed,
    stop: (options) => host.stop(options).finally(() => probes.abort()),
  };
}

/** Logs full names, which show why a short name does not match a local image. */
function warnOfImagesWithoutInit(config: AgentConfig, { kind }: Engine, log: Log): void {
  const { imagesWithoutInit: listed = [] } = config;
  if (listed !== "all" && listed.length === 0) return;
  const images = listed === "all" ? listed : listed.map(repositoryOf);
  const message =
    kind === "podman"
      ? "imagesWithoutInit: some stops count as successes if these images then exit with 0"
      : "imagesWithoutInit has no effect: only Podman uses the init";
  log.warn({ images }, message);
}

function warnOfAccounts(
  uids: ReadonlyMap<string, number>,
  { bound }: HostSettings,
  log: Log,
): void {
  const { first, last } = bound.accountRange;
  const outside = [...uids].filter(([, uid]) => uid < first || uid > last);
  if (outside.length === 0) return;
  const help = "keep these uids reserved on this host, or widen the range to include them";
  const message = "these accounts keep uids outside bound.accountRange, because they may own files";
  log.warn({ accounts: Object.fromEntries(outside), help }, message);
}

/** Returns at once: the start does not wait for a folder. */
function warnOfOffers(
  offers: HostOffers,
  context: { engine: Engine; log: Log; checkFolder: FolderCheck; signal: AbortSignal },
): void {
  const { engine, log, checkFolder, signal } = context;
  for (const [name, folder] of offers.folders) {
    const { path, writable } = folder;
    if (!writable && !engine.isolates) {
      log.warn({ name, path }, "raw-exec cannot make a folder read-only: its permissions decide");
    }
    checkFolder(name, folder).then(
      (source) => {
        const exposed = exposedFolder(offers, source);
        if (exposed === undefined) return;
        const message = "an offered folder can expose tokens and secrets to any Job";
        log.warn({ name, path, exposed }, message);
      },
      (error: unknown) => {
        if (!signal.aborted) log.warn({ name, path }, messageOf(error));
      },
    );
  }
}

interface OpenedEngine {
  readonly engine: Engine;
  /** Absent for `raw-exec`. */
  readonly known?: KnownEngine;
  readonly problem?: string;
  readonly unenforced?: readonly LimitKind[];
}

async function openEngine(
  config: AgentConfig,
  { host, clock, isAccount }: { host: string; clock: Clock; isAccount: (uid: number) => boolean },
): Promise<OpenedEngine> {
  const { engine, dataDir, registryCredentials: credentials, imagesWithoutInit } = config;
  if (engine.kind === "raw-exec") {
    return { engine: rawExecEngine({ directory: join(dataDir, "raw-exec"), clock }) };
  }
  const reached = await reachEngine(engine, dataDir);
  const own = { clock, credentials, host, accountsFolder: join(dataDir, "accounts") };
  const policy = { imagesWithoutInit, isAccount };
  return { ...reached, engine: dockerEngine({ ...reached.known, ...own, ...policy }) };
}
