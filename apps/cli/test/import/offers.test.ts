import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { parseManifestsYaml } from "@mesh/declaration/yaml";
import { startAgent } from "@mesh/host";
import { afterAll, describe, expect, it, onTestFinished } from "vitest";
import { parse } from "yaml";
import { mesh, temporaryFolder } from "../support/mesh.ts";

const folder = temporaryFolder();
afterAll(folder.remove);

async function imported(argv: readonly string[], stdin = "") {
  const ran = await mesh(["import", ...argv], { stdin, workingDirectory: folder.path });
  const policy = /^offers:\n(?: .*\n?)+/m.exec(ran.err)?.[0];
  const templates = parseManifestsYaml(ran.out).manifests.map((one) =>
    one.kind === "CronJob" ? one.jobTemplate : one,
  );
  return { ...ran, templates, offers: policy && parse(policy).offers };
}

describe("a crontab with --folder", () => {
  const line = "0 2 * * * tar czf /var/backups/photos/all.tgz -C /srv/photos .";
  const crontab = (flags: string) =>
    imported(["crontab", "-", "--no-system", "--image", "tools:1", ...flags.split(" ")], line);

  it("mounts each at its own path, and prints the offers", async () => {
    const ran = await crontab("--folder /srv/photos/:ro --folder /var/backups --run-as 7:8");
    expect(ran.templates).toMatchObject([
      {
        hostFolders: [
          { name: "srv-photos", target: "/srv/photos", readOnly: true },
          { name: "var-backups", target: "/var/backups" },
        ],
      },
    ]);
    expect(ran.offers.folders).toEqual({
      "srv-photos": { path: "/srv/photos", uid: 7, gid: 8 },
      "var-backups": { path: "/var/backups", writable: true, uid: 7, gid: 8 },
    });
    expect(ran.err).not.toContain("warning");
  });

  it("keeps work with an image off raw-exec nodes, unless nodes are selected", async () => {
    expect((await crontab("--folder /srv")).out).toContain("mesh/engine");
    expect((await crontab("--folder /srv --on host=a")).out).not.toContain("mesh/engine");
  });

  it("warns about a path that none covers", async () => {
    const { err } = await crontab("--folder /srv/photos --folder /var/back");
    expect(err).toContain("warning: line 1: no --folder covers /var/backups/photos/all.tgz:");
  });

  it.each([
    ["--folder photos", "is not PATH"],
    ["--folder /a:/b", "is not PATH"],
    ["--folder /", "is not PATH"],
    ["--folder /a:ro --folder /a/b", "cannot be nested"],
    ["--folder /a --run-as joe", "is not UID:GID"],
    ["--run-as 1:1", "needs a --folder"],
  ])("refuses %s", async (flags, message) => {
    expect(await crontab(flags)).toMatchObject({
      exitCode: 2,
      err: expect.stringContaining(message),
    });
  });
});

describe("a compose file", () => {
  const labels = {
    "ofelia.enabled": "true",
    "ofelia.job-exec.dump.schedule": "@daily",
    "ofelia.job-exec.dump.command": "dump",
  };
  const compose = (service: object, top: object = {}) => {
    const services = { db: { image: "db:1", labels, ...service } };
    mkdirSync(join(folder.path, "My Shop"), { recursive: true });
    writeFileSync(join(folder.path, "My Shop/c.yaml"), JSON.stringify({ services, ...top }));
    return imported(["compose", "My Shop/c.yaml"]);
  };

  it.each([
    [{}, {}, ["myshop_default"]],
    [{}, { name: "shop" }, ["shop_default"]],
    [{ networks: ["a", "b"] }, { networks: { a: { external: true } } }, ["a", "myshop_b"]],
    [{ networks: { "a.b": null } }, { networks: { "a.b": { name: "123" } } }, ["123"]],
    [{ network_mode: "host" }, {}, []],
  ])("a service with %j in %j joins %j", async (service, top, networks) => {
    const { offers, templates } = await compose(service, top);
    expect(Object.values(offers?.networks ?? {})).toEqual(networks);
    expect((templates[0] as { networks?: string[] }).networks ?? []).toEqual(
      Object.keys(offers?.networks ?? {}),
    );
  });

  it("resolves relative paths and volumes that bind a folder", async () => {
    const top = { volumes: { v: { driver_opts: { o: "bind", type: "none", device: "/mnt/v" } } } };
    const { offers } = await compose({ volumes: ["./a, b:/a:ro", "v:/v", "other:/o"] }, top);
    expect(Object.values(offers.folders)).toEqual([
      { path: join(folder.path, "My Shop/a, b") },
      { path: "/mnt/v", writable: true },
    ]);
  });

  it.each([
    [["/srv/a:/a", "/srv/a/b:/b"], "/srv/a/b is not mounted at /b", 1],
    [["/srv/a:/a:ro", "/srv/a/b:/b"], "offers:", 2],
    [["/srv/a/b:/a/b:ro", "/srv/a:/a"], "/a/b is writable here", 1],
    [["/srv/a:/a", "/mnt/b:/a/b"], "/mnt/b is not mounted at /a/b", 1],
    [["/srv/a:/a", "cache:/a/cache"], "cache is not mounted at /a/cache", 1],
    [["/:/host", "/etc:/host-etc"], "/ is not mounted at /host", 1],
    [["/var/lib/mesh/x:/x", "/srv/a-b:/y", "/srv/a/b:/z"], "belongs to the agent", 2],
  ])("an agent accepts the offers for %j", async (volumes, text, count) => {
    const { err, offers, exitCode } = await compose({ volumes, network_mode: "bridge" });
    expect([exitCode, Object.keys(offers.folders).length]).toEqual([0, count]);
    expect(err).toContain(text);
    const dataDir = join(folder.path, "agent");
    const server = createServer((_, response) => response.writeHead(503).end());
    onTestFinished(() => void server.close());
    await once(server.listen(0, "127.0.0.1"), "listening");
    const serverUrl = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const engine = { kind: "raw-exec" } as const;
    const agent = await startAgent({
      node: "a",
      serverUrl,
      dataDir,
      engine,
      offers,
      log: "silent",
    });
    await agent.stop();
  });

  it("refuses a path with a variable", async () => {
    expect((await compose({ volumes: ["$DATA/a:/a"] })).err).toContain("docker compose config");
  });
});

it("a hostPath folder becomes a host folder, and a socket is left out", async () => {
  const volumes = [
    { name: "a", hostPath: { path: "/srv/site.v2", type: "Directory" } },
    { name: "b", hostPath: { path: "/run/db", type: "Socket" } },
  ];
  const volumeMounts = [
    { name: "a", mountPath: "/a", subPath: "media", readOnly: true },
    { name: "b", mountPath: "/b" },
  ];
  const spec = { template: { spec: { volumes, containers: [{ image: "a:1", volumeMounts }] } } };
  const job = JSON.stringify({ kind: "Job", metadata: { name: "a" }, spec });
  const { templates, offers, err } = await imported(["kubernetes", "-"], job);
  expect(templates).toMatchObject([
    { hostFolders: [{ name: "srv-site-v2-media", target: "/a", readOnly: true }] },
  ]);
  expect(offers).toEqual({ folders: { "srv-site-v2-media": { path: "/srv/site.v2/media" } } });
  expect(err.match(/nothing is mounted at \S+/g)).toEqual(["nothing is mounted at /b"]);
});
