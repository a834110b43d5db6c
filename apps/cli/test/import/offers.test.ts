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
    imported(
      [
        "crontab",
        "-",
        "--no-system",
        "--image",
        "tools:1",
        "--cron",
        "cronie",
        ...flags.split(" "),
      ],
      line,
    );

  it("mounts each at its own path, and prints the offers", async () => {
    const ran = await crontab("--folder /srv/photos/:ro --folder /var/backups --run-as 7:8");
    expect(ran.templates).toMatchObject([
      {
        hostFolders: [
          { name: "srv-photos", target: "/srv/photos", readOnly: true },
          { name: "var-backups", target: "/var/backups" },
        ],
        user: "uid-7-8",
      },
    ]);
    expect(ran.offers.folders).toEqual({
      "srv-photos": { path: "/srv/photos" },
      "var-backups": { path: "/var/backups", writable: true },
    });
    expect([ran.exitCode, ran.offers.users]).toEqual([0, { "uid-7-8": { uid: 7, gid: 8 } }]);
  });

  it.each(["", " --on host=a"])("keeps work with an image off raw-exec nodes%s", async (on) => {
    const engine = { key: "mesh/engine", operator: "not_equals", value: "raw-exec" };
    expect((await crontab(`--folder /srv --folder /var/backups${on}`)).templates).toMatchObject([
      { placement: expect.arrayContaining([engine]) },
    ]);
  });

  it("leaves out a line with a path that none covers", async () => {
    const ran = await crontab("--folder /srv/photos --folder /var/back");
    expect(ran).toMatchObject({ exitCode: 2, out: "" });
    expect(ran.err).toContain(
      "help: run the command again with <--accept|--folder> /var/backups/photos",
    );
  });

  it.each([
    ["--folder photos", "is not PATH"],
    ["--folder /a:/b", "is not PATH"],
    ["--folder /", "is not PATH"],
    ["--folder /a:ro --folder /a/b", "cannot be nested"],
    ["--folder /a --run-as joe", "is not UID:GID"],
  ])("refuses %s", async (flags, message) => {
    expect(await crontab(flags)).toMatchObject({
      exitCode: 2,
      err: expect.stringContaining(message),
    });
  });
});

it("the offer of a user without ids says how to find them", async () => {
  const { offers, err } = await imported("crontab - --on host=a --user joe".split(" "), "@daily a");
  expect(offers).toEqual({ users: { joe: { uid: "UID", gid: "GID" } } });
  expect(err).toContain("the numbers that id joe prints");
});

describe("a compose file", () => {
  const labels = {
    "ofelia.enabled": "true",
    "ofelia.job-exec.dump.schedule": "@daily",
    "ofelia.job-exec.dump.command": "dump",
  };
  const compose = (service: object, top: object = {}, ...flags: string[]) => {
    const services = {
      ofelia: { image: "mcuadros/ofelia" },
      db: { image: "db:1", labels, ...service },
    };
    mkdirSync(join(folder.path, "My Shop"), { recursive: true });
    writeFileSync(join(folder.path, "My Shop/c.yaml"), JSON.stringify({ services, ...top }));
    return imported(["compose", "My Shop/c.yaml", "--accept", "new-container", ...flags]);
  };

  it.each([
    [{}, {}, ["myshop_default"]],
    [{}, { name: "shop" }, ["shop_default"]],
    [{ networks: ["a", "b"] }, { networks: { a: { external: true } } }, ["a", "myshop_b"]],
    [{ networks: { "a.b": null } }, { networks: { "a.b": { name: "123" } } }, ["123"]],
    [{ network_mode: "bridge" }, {}, []],
  ])("a service with %j in %j joins %j", async (service, top, networks) => {
    const { offers, templates } = await compose(service, top);
    expect(Object.values(offers?.networks ?? {})).toEqual(networks);
    expect((templates[0] as { networks?: string[] }).networks ?? []).toEqual(
      Object.keys(offers?.networks ?? {}),
    );
  });

  it("leaves out a job on the network of its host", async () => {
    const err = expect.stringContaining("a Job cannot have the network host");
    expect(await compose({ network_mode: "host" })).toMatchObject({ exitCode: 2, out: "", err });
  });

  it("resolves relative paths and volumes that bind a folder", async () => {
    const top = { volumes: { v: { driver_opts: { o: "bind", type: "none", device: "/mnt/v" } } } };
    const { offers } = await compose({ volumes: ["./a, b:/a:ro", "v:/v", "other:/o"] }, top);
    expect(Object.values(offers.folders)).toEqual([
      { path: join(folder.path, "My Shop/a, b") },
      { path: "/mnt/v", writable: true },
      { path: "/var/lib/docker/volumes/myshop_other/_data", writable: true },
    ]);
  });

  it.each([
    [["/srv/a:/a", "/srv/a/b:/b"], "/b", "beside the writable /srv/a", 1],
    [["/srv/a:/a:ro", "/srv/a/b:/b"], "", "offers:", 2],
    [["/srv/a/b:/a/b:ro", "/srv/a:/a"], "", "offers:", 1],
    [["/srv/a:/a", "/mnt/b:/a/b"], "/a/b", "overlaps the mount at /a", 1],
    [["/srv/a:/a", "cache:/a/cache"], "/a/cache", "overlaps the mount at /a", 1],
    [["/:/host", "/etc:/host-etc"], "/host", "/etc is read-only here", 1],
    [["/var/lib/mesh/x:/x", "/srv/a-b:/y", "/srv/a/b:/z"], "/x", "belongs to the agent", 2],
  ])("an agent accepts the offers for %j without %j", async (volumes, lost, text, count) => {
    const service = { volumes, network_mode: "bridge" };
    expect((await compose(service)).exitCode).toBe(lost ? 2 : 0);
    const accepted = lost ? ["--accept", lost] : [];
    const { out, err, offers, exitCode } = await compose(service, {}, ...accepted);
    expect([exitCode, Object.keys(offers.folders).length]).toEqual([0, count]);
    expect(out + err).toContain(text);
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

  it("says if a read-only mount becomes writable, as a part of the one around it", async () => {
    const { out, err } = await compose({ volumes: ["/srv/a/b:/a/b:ro", "/srv/a:/a"] });
    expect(out + err).toContain("/a/b");
  });

  it("refuses a path with a variable", async () => {
    expect((await compose({ volumes: ["$DATA/a:/a"] })).err).toContain("docker compose config");
  });
});

describe("a hostPath", () => {
  const kubernetes = (hostPath: object, subPath?: string) => {
    const volumeMounts = [{ name: "a", mountPath: "/a", readOnly: true, subPath }];
    const pod = {
      volumes: [{ name: "a", hostPath }],
      containers: [{ image: "a:1", volumeMounts }],
    };
    const job = { kind: "Job", metadata: { name: "a" }, spec: { template: { spec: pod } } };
    return imported(["kubernetes", "-", "--run-as", "7:8"], JSON.stringify(job));
  };

  it("becomes a host folder", async () => {
    const hostPath = { path: "/srv/site.v2", type: "Directory" };
    const { templates, offers } = await kubernetes(hostPath, "media");
    expect(templates).toMatchObject([
      { hostFolders: [{ name: "srv-site-v2-media", target: "/a", readOnly: true }] },
    ]);
    expect(offers.folders).toEqual({ "srv-site-v2-media": { path: "/srv/site.v2/media" } });
  });

  it("leaves its Job out if it is a socket", async () => {
    const ran = await kubernetes({ path: "/run/db", type: "Socket" });
    expect(ran).toMatchObject({ exitCode: 2, out: "" });
  });
});
