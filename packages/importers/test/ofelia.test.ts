import { describe, expect, it } from "vitest";
import { needOfCompose, offersOf } from "../src/index.ts";
import {
  composeFile,
  fromCompose,
  manifestsOf,
  ON_HOST,
  outcomesOf,
  outputOf,
  reportOf,
  templatesOf,
} from "./sources.ts";

type Parts = Parameters<typeof composeFile>[0];

const imported = (parts: Parts, options: object = {}) => fromCompose(composeFile(parts), options);
const unreserved = { cpu: "1m", memory: "1Mi", limits: { cpu: "none", memory: "none" } };
const VIA_DOCKER = "--via-docker --on host=<name>";

describe("the service of a job", () => {
  it.each([
    [{}, { entrypoint: [], command: ["tidy"], resources: unreserved, networks: ["shop-default"] }],
    [{ mem_reservation: "1g" }, { resources: { ...unreserved, memory: "1Gi" } }],
    [
      { mem_limit: "64m", cpus: 4 },
      { resources: { cpu: "1m", memory: "1Mi", limits: { cpu: "4", memory: "64Mi" } } },
    ],
    [
      { volumes: ["/Caddyfile:/etc/Caddyfile", "/data:/etc/conf.d", "data:/srv/a.b/"] },
      {
        hostFolders: [
          { name: "caddyfile", target: "/etc/Caddyfile" },
          { name: "data", target: "/etc/conf.d" },
          { name: "var-lib-docker-volumes-shop-data-data", target: "/srv/a.b" },
        ],
      },
    ],
    [
      { image: undefined, build: "." },
      { image: "shop-app", imagePullPolicy: "Never" },
    ],
  ])("with %j is converted", (service, template) => {
    expect(templatesOf(imported({ service }))).toMatchObject([template]);
  });

  it.each([
    { labels: ["ofelia.job-exec.a.schedule=@daily", "ofelia.job-exec.a.command=a"] },
    { deploy: { replicas: 0 } },
  ])("with %j suspends it", (service) => {
    expect(manifestsOf(imported({ service }))).toMatchObject([{ suspended: true }]);
  });

  it("gives it its working directory", () => {
    const parts = { service: { working_dir: "/usr" }, labels: { command: "pwd" } };
    expect(outputOf(imported(parts))).toBe("/usr\n");
  });

  it("keeps its own command if Ofelia only started its container", () => {
    const parts = { type: "job-run", service: { command: "serve" }, labels: { container: "app" } };
    // Ofelia ignores the label `command` of such a job, so that command has never run.
    expect(templatesOf(imported(parts)).map(({ command }) => command)).not.toEqual([["tidy"]]);
  });
});

it.each([
  [{ daemon: { build: "." } }, ["--tz <zone>"], "build may set TZ"],
  [{ daemon: { environment: ["TZ"] } }, ["--tz <zone>"], "TZ has no value"],
  [{ daemon: { environment: ["TZ=Mars/Base"] } }, ["--tz <zone>"], "not a known time zone"],
  [
    { daemon: { volumes: ["./a:/etc/ofelia/config.ini"] } },
    ["converted", "--accept config"],
    "config.ini",
  ],
  [{ labels: { "no-overlap": "maybe" } }, ["left out"], "true or false"],
  [{ type: "job-compose" }, ["left out"], "cannot be imported"],
])("a file with %j gives %j", (parts, outcomes, reason) => {
  expect(outcomesOf(imported(parts))).toEqual(outcomes);
  expect(reportOf(imported(parts))).toContain(reason);
});

describe("a named volume", () => {
  const backup = composeFile({
    labels: { command: "tar czf /backups/uploads.tgz /uploads" },
    service: { volumes: ["uploads:/uploads", "/srv/backups:/backups"] },
  });

  it.each([
    [{}, {}, "/var/lib/docker/volumes/shop_uploads/_data"],
    [{ external: true }, {}, "/var/lib/docker/volumes/uploads/_data"],
    [{ name: "media" }, {}, "/var/lib/docker/volumes/media/_data"],
    [{ driver: "nfs" }, { volumes: { uploads: "/mnt/uploads" } }, "/mnt/uploads"],
  ])("%j with %j is %s of the host, not an empty claim", (uploads, options, path) => {
    const entries = fromCompose({ ...backup, volumes: { uploads } }, options);
    const [{ hostFolders = [], volumeClaims } = {}] = templatesOf(entries);
    const name = hostFolders.find(({ target }) => target === "/uploads")?.name ?? "";
    expect(offersOf(entries).folders[name]).toEqual({ path, writable: true });
    expect(volumeClaims).toBeUndefined();
  });

  it.each([{ driver: "nfs" }, { driver_opts: { type: "nfs", device: ":/uploads" } }])(
    "%j has no folder that the file shows",
    (uploads) => {
      const [outcome] = outcomesOf(fromCompose({ ...backup, volumes: { uploads } }));
      expect(outcome).toContain("--volume uploads=<path>");
    },
  );

  it("is a new claim if the user asks for that", () => {
    const entries = imported({ service: { volumes: ["a:/a"] } }, { volumes: { a: "empty" } });
    expect(templatesOf(entries)).toMatchObject([{ volumeClaims: [{ claim: "a", target: "/a" }] }]);
  });
});

describe("the label user", () => {
  it.each([
    ["root", "root", { uid: 0, gid: 0 }],
    ["www-data", "www-data", {}],
    ["33:34", "uid-33-34", { uid: 33, gid: 34 }],
  ])("%s is the offered user %s", (given, user, ids) => {
    const entries = imported({ labels: { user: given } });
    expect(templatesOf(entries)).toMatchObject([{ user }]);
    expect(offersOf(entries).users).toEqual({ [user]: ids });
    expect(reportOf(entries)).not.toContain("unprivileged");
  });

  it("leaves out a job with a volume claim, which another user cannot open", () => {
    const parts = { labels: { user: "root" }, service: { volumes: ["data:/data"] } };
    expect(outcomesOf(imported(parts, { volumes: { data: "empty" } }))).toEqual(["--accept user"]);
  });
});

describe("a Compose file", () => {
  const output = { networks: { default: null } };

  it.each([
    [{ image: "app:$TAG" }, "variables"],
    [{ ports: [`\${PORT:-80}:80`] }, "variables"],
    [{ command: "echo $$$A" }, "variables"],
    [{ environment: ["FROM_SHELL"] }, "variables"],
    [{ environment: { FROM_SHELL: null } }, "variables"],
    [{ ...output, env_file: "a.env" }, "env_file"],
    [{ ...output, extends: "base" }, "extends"],
    [{ label_file: "a" }, "label_file"],
    [{ command: "echo $$A $(date) 5$", environment: ["A="] }, undefined],
    [{ ...output, environment: { UNSET: null }, label_file: ["/a"] }, undefined],
  ])("with a service that has %j needs Compose for %s", (app, need) => {
    expect(needOfCompose({ name: "shop", services: { app } }, true)).toBe(need);
  });

  it("with an include needs Compose", () => {
    expect(needOfCompose({ include: ["a.yaml"] }, false)).toBe("include");
  });

  it("that only looks like Compose's output needs Compose for a variable without a value", () => {
    const app = { networks: { default: null }, environment: { REGION: null } };
    expect(needOfCompose({ name: "shop", services: { app } }, false)).toBe("variables");
  });

  it("has $$ for each $, and no variable that is unset", () => {
    const service = { environment: { A: "$$a$$$$b", B: null }, deploy: { placement: {} } };
    const [template] = templatesOf(imported({ service }));
    expect(template?.environment).toEqual({ A: "$a$$b" });
  });
});

describe("a job in an existing container", () => {
  const viaDocker = { ...ON_HOST, viaDocker: true, accept: [] };

  it.each([
    [{ labels: { command: "logrotate /etc/rotate.conf" } }, VIA_DOCKER],
    [{ type: "job-run", labels: { container: "app" } }, VIA_DOCKER],
    [{ type: "job-local" }, "--accept new-container"],
    [{ type: "job-run", labels: { image: "a:1" } }, "converted"],
  ])("%j without a choice: %s", (parts, outcome) => {
    expect(outcomesOf(imported(parts, { accept: [] }))).toEqual([outcome]);
    expect(outcomesOf(imported(parts))).toEqual(["converted"]);
  });

  it.each([
    { service: { volumes: ["/scratch"] } },
    { service: { network_mode: "host" } },
    { service: { devices: ["/dev/sda"] } },
    { service: { volumes: ["/var/run/docker.sock:/var/run/docker.sock"] } },
    { type: "job-local", labels: { command: "docker restart web" } },
  ])("%j needs Docker, also if a new container is accepted", (parts) => {
    expect(outcomesOf(imported(parts))).toEqual([VIA_DOCKER]);
    expect(outcomesOf(imported(parts, viaDocker))).toEqual(["converted"]);
  });
});

describe("--via-docker", () => {
  const viaDocker = (parts: Parts) => imported(parts, { ...ON_HOST, viaDocker: true });
  const run = { image: "a:1", volume: '["a:/a", "/b:/b:ro"]', network: "n" };

  it.each([
    [{}, "exec --user root shop-app-1 tidy"],
    [{ service: { container_name: "web" }, labels: { user: "33" } }, "exec --user 33 web tidy"],
    [{ labels: { container: "other" } }, "exec --user root other tidy"],
    [{ daemon: { image: "ghcr.io/netresearch/ofelia" } }, "exec shop-app-1 tidy"],
    [
      { type: "job-run", labels: run },
      "run --rm --user root --volume a:/a --volume /b:/b:ro --network n a:1 tidy",
    ],
    [{ type: "job-run", labels: { container: "app" } }, "start --attach shop-app-1"],
    [{ type: "job-local", labels: { command: "docker restart web" } }, "restart web"],
  ])("runs %j as docker %s on the host", (parts, words) => {
    const engine = { key: "mesh/engine", operator: "equals", value: "raw-exec" };
    expect(templatesOf(viaDocker(parts))).toMatchObject([
      {
        command: ["docker", ...words.split(" ")],
        placement: [...ON_HOST.placement, engine],
        user: "docker",
      },
    ]);
  });

  it.each([
    [{ type: "job-local" }, "mcuadros/ofelia"],
    [{ type: "job-service-run", labels: { image: "a:1" } }, "a:1"],
  ])("leaves %j in a container of %s", (parts, image) => {
    expect(templatesOf(viaDocker(parts))).toMatchObject([{ image, command: ["tidy"] }]);
  });

  it("passes variables by name, so that a secret is no argument", () => {
    const entries = viaDocker({ labels: { environment: '["A=b", "TOKEN=s3cret"]' } });
    expect(templatesOf(entries)).toMatchObject([
      {
        command: "docker exec --user root --env A --env TOKEN shop-app-1 tidy".split(" "),
        environment: { A: "b" },
        secrets: [{ env: "TOKEN" }],
      },
    ]);
  });

  it("needs a node", () => {
    expect(outcomesOf(imported({}, { viaDocker: true }))).toEqual(["--on host=<name>"]);
  });
});
