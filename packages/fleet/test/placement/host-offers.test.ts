import { expect, it } from "vitest";
import { whyWaiting } from "../../src/placement/unschedulable.ts";
import { hostOf, IMAGE, nodeRequest, refusalOf, startBench } from "../support/harness.ts";

const offers = {
  folders: [
    { name: "photos", writable: false },
    { name: "backups", writable: true },
  ],
  networks: ["database"],
  users: ["backup"],
};
const folder = (name: string, readOnly?: boolean) => ({ name, target: `/${name}`, readOnly });

/** The node `a` offers nothing, and `b` everything. */
async function fleetWithOffers() {
  const bench = await startBench();
  const { mesh, fleet } = bench;
  await mesh.register(nodeRequest("a"));
  await mesh.register({ ...nodeRequest("b"), offers });
  return {
    mesh,
    a: hostOf(bench, "a"),
    b: hostOf(bench, "b"),
    create: (spec: object) =>
      mesh.createJob("default", { kind: "Job", name: "j", image: IMAGE, ...spec }),
    async why() {
      const works = (await fleet.scheduler.assignments.backlog()).map(({ work }) => work);
      return [...(await whyWaiting(fleet, works)).values()][0]?.why;
    },
  };
}

it.each([
  { hostFolders: [folder("photos", true), folder("backups", false)] },
  { hostFolders: [folder("backups", true)], networks: ["database"] },
  { user: "backup" },
])("a Job with %j goes to the node that offers that", async (spec) => {
  const { a, b, create, mesh } = await fleetWithOffers();
  await create(spec);
  expect(await a.tasks()).toEqual([]);
  expect(await b.tasks()).toMatchObject([{ work: spec }]);
  expect((await mesh.job("default", "j")).state.job.spec).toMatchObject(spec);
  expect((await mesh.node("b")).offers).toEqual(offers);
});

it.each([
  [{ hostFolders: [folder("music", true)] }, "2 nodes: 2 do not offer folder music"],
  [
    { hostFolders: [folder("photos")] },
    "2 nodes: 1 does not offer folder photos, 1 does not offer write access to folder photos",
  ],
  [{ hostFolders: [folder("music")] }, "2 nodes: 2 do not offer folder music"],
  [{ user: "root" }, "2 nodes: 2 do not offer user root"],
  [{ networks: ["cache"] }, "2 nodes: 2 do not offer network cache"],
])("a Job with %j waits: %s", async (spec, reason) => {
  const { b, create, why } = await fleetWithOffers();
  await create(spec);
  expect(await b.tasks()).toEqual([]);
  expect(await why()).toBe(reason);
});

it("an agent that restarts without an offer withdraws it", async () => {
  const { b, create, mesh } = await fleetWithOffers();
  await mesh.register(nodeRequest("b"));
  await create({ networks: ["database"] });
  expect(await b.tasks()).toEqual([]);
});

it.each([
  [{ hostFolders: [{ name: "/etc", target: "/etc" }] }, "a Job cannot name a path"],
  [{ hostFolders: [{ name: "a", target: "/a", path: "/etc" }] }, "path"],
  [{ hostFolders: [folder("a"), { name: "b", target: "/a/b" }] }, "apart from"],
  [{ hostFolders: [folder("a")], volumeClaims: [{ claim: "c", target: "/a/c" }] }, "apart from"],
  [{ hostFolders: [folder("run")], secrets: [{ name: "s" }] }, "/run/secrets"],
  [{ hostFolders: [folder("proc")] }, "cannot be mounted"],
  [{ networks: ["container:db"] }, "a network's name"],
  [{ user: "0:0" }, "not a uid"],
  [{ networks: ["a", "a"] }, "listed twice"],
])("%j is refused", async (spec, text) => {
  const { create } = await fleetWithOffers();
  expect(JSON.stringify((await refusalOf(create(spec))).error)).toContain(text);
});

it("a Job can keep off the nodes of one engine", async () => {
  const { mesh, a, b, create, why } = await fleetWithOffers();
  await mesh.register({ ...nodeRequest("a"), engine: { kind: "raw-exec", version: "1" } });
  await mesh.register({ ...nodeRequest("b"), engine: { kind: "raw-exec", version: "1" } });
  await create({ placement: [{ key: "mesh/engine", operator: "not_equals", value: "raw-exec" }] });
  expect(await a.tasks()).toEqual([]);
  expect(await why()).toContain("mesh/engine=raw-exec");
  await mesh.register({ ...nodeRequest("b"), engine: { kind: "podman", version: "5" } });
  expect(await b.tasks()).toHaveLength(1);
});
