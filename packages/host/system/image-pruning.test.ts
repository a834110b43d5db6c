import { randomUUID } from "node:crypto";
import { setImmediate as nextTurn } from "node:timers/promises";
import { renderDeclaration } from "@mesh/declaration";
import Dockerode from "dockerode";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { createImagePruner } from "../src/containers/image-pruner.ts";
import { dockerEngine } from "../src/engine/docker/engine.ts";
import { sqliteJournal } from "../src/journal/sqlite.ts";
import { type Clock, systemClock } from "../src/runtime/clock.ts";
import { silentLog } from "../src/runtime/log.ts";
import { moduleOf, scheduled } from "../test/support/world.ts";

const { MESH_TEST_DOCKER_SOCKET: socketPath = "", MESH_TEST_IMAGE: base = "" } = process.env;
const registry = process.env.MESH_TEST_REGISTRY ?? "";
const DAY = 86_400_000;
const docker = new Dockerode({ socketPath });

const finished = (stream: NodeJS.ReadableStream) =>
  new Promise((resolve) => docker.modem.followProgress(stream, resolve));
const inspect = (name: string) =>
  docker
    .getImage(name)
    .inspect()
    .catch(() => undefined);
const has = async (name: string): Promise<boolean> => (await inspect(name)) !== undefined;
const newRepository = (): string => `${registry}/pruned-${randomUUID()}`;

async function containerOf(Image: string) {
  const container = await docker.createContainer({ Image, Cmd: ["true"] });
  onTestFinished(() => container.remove().catch(() => undefined));
  return container;
}

/** Commits a new image, which is removed when the test ends. */
async function build(from: string, repo: string, tag: string): Promise<string> {
  const container = await containerOf(from);
  const { Id } = await container.commit({ repo, tag, comment: randomUUID() });
  await container.remove();
  onTestFinished(async () => {
    if (await has(Id)) await docker.getImage(Id).remove({ force: true, noprune: true });
  });
  return Id;
}

/** Puts a new image into the registry under these tags, and leaves the engine as it was. */
async function publish(repo = newRepository(), tags = ["latest"]) {
  const previous = await inspect(`${repo}:latest`);
  const id = await build(base, repo, tags[0] as string);
  for (const tag of tags) {
    await docker.getImage(id).tag({ repo, tag });
    const authconfig = { username: "", password: "" };
    await finished(await docker.getImage(`${repo}:${tag}`).push({ authconfig }));
  }
  const digest = (await inspect(id))?.RepoDigests[0] as string;
  await docker.getImage(id).remove({ force: true, noprune: true });
  if (previous !== undefined) await docker.getImage(previous.Id).tag({ repo, tag: "latest" });
  return { id, repo, digest };
}

/** A pruner on the real engine, whose clock the test moves. */
function startPruner(pruneImagesAfterSeconds: number | "never" = 86_400) {
  const real = systemClock();
  const state = { now: real.now(), isDiskFull: false };
  let wake: (() => void) | undefined;
  const clock: Clock = {
    ...real,
    now: () => state.now,
    elapsed: () => state.now,
    after: (_, run) => {
      wake = run;
      return () => undefined;
    },
  };
  const journal = sqliteJournal(":memory:");
  const stop = new AbortController();
  onTestFinished(() => stop.abort());
  const { engine, watch } = createImagePruner({
    engine: dockerEngine({ kind: "docker", socketPath, version: "test", clock: real }),
    journal,
    clock,
    log: silentLog,
    settings: { pruneImagesAfterSeconds },
    signal: stop.signal,
  });
  let hasEnded = false;
  void watch(() => state.isDiskFull).then(() => {
    hasEnded = true;
  });
  const pass = async (ms: number): Promise<void> => {
    const run = wake;
    wake = undefined;
    state.now += ms;
    run?.();
    await nextTurn();
    await vi.waitUntil(() => wake !== undefined || hasEnded, { timeout: 60_000 });
  };
  return { use: engine.ensureImage, pass, journal, state };
}

describe.skipIf(socketPath === "" || registry === "")("an image that the agent pulled", () => {
  it("is removed a day after its last use, with all its tags", async () => {
    const { use, pass, journal } = startPruner();
    const [tagged, pinned] = [await publish(undefined, ["1", "1.0"]), await publish()];
    for (const image of [`${tagged.repo}:1`, `${tagged.repo}:1.0`, pinned.digest]) await use(image);
    await pass(DAY / 2);
    await use(pinned.digest);
    expect(await has(tagged.id)).toBe(true);
    await pass(DAY / 2);
    expect([await has(tagged.id), await has(pinned.id)]).toEqual([false, true]);
    await pass(DAY / 2);
    expect([await has(pinned.id), await has(base), journal.images()]).toEqual([false, true, []]);
  });

  it("is removed when a newer :latest has replaced it", async () => {
    const { use, pass } = startPruner();
    const old = await publish();
    await use(old.repo);
    const newer = await publish(old.repo);
    await pass(DAY / 2);
    await use(old.repo);
    await pass(DAY / 2);
    expect([await has(old.id), (await inspect(old.repo))?.Id]).toEqual([false, newer.id]);
    await pass(DAY / 2);
    expect(await has(newer.id)).toBe(false);
  });

  it.each([
    [86_400, false],
    ["never", true],
  ] as const)("on a full disk, with the setting %s, stays: %s", async (setting, stays) => {
    const { use, pass, state } = startPruner(setting);
    const { id, repo } = await publish();
    await use(repo);
    state.isDiskFull = true;
    await pass(30_000);
    expect(await has(id)).toBe(true);
    await pass(30_000);
    expect(await has(id)).toBe(stays);
  });

  it("stays while a container, a module, another tag or a derived image uses it", async () => {
    const { use, pass, journal } = startPruner();
    const all = [await publish(), await publish(), await publish(), await publish()] as const;
    const [contained, declared, tagged, parent] = all;
    for (const { repo } of all) await use(repo);
    await containerOf(contained.repo);
    const module = moduleOf("m", scheduled("0 0 1 1 *", { image: declared.digest }));
    journal.setDeclaration(renderDeclaration([module], { node: "n1", generation: 1 }));
    await docker.getImage(tagged.id).tag({ repo: tagged.repo, tag: "mine" });
    await use(`${tagged.repo}:mine`);
    await build(parent.repo, newRepository(), "1");
    await pass(2 * DAY);
    for (const { repo } of all) expect(await has(repo), repo).toBe(true);
  });

  it("stays if the engine had it before, under any name, or had its tag", async () => {
    const { use, pass } = startPruner();
    const [named, old] = [await publish(undefined, ["1", "2"]), await publish()];
    for (const image of [named.digest, `${old.repo}:latest`]) {
      await finished(await docker.pull(image));
    }
    const newer = await publish(old.repo);
    for (const image of [`${named.repo}:2`, old.repo, old.repo]) await use(image);
    await pass(2 * DAY);
    for (const { id } of [named, old, newer]) expect(await has(id)).toBe(true);
  });
});
