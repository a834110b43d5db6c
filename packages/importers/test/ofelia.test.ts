import { describe, expect, it } from "vitest";
import { offersOf } from "../src/index.ts";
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
  [{ daemon: { env_file: ".env" } }, ["--tz <zone>"], "env_file may set TZ"],
  [{ daemon: { environment: ["TZ"] } }, ["--tz <zone>"], "TZ has no value"],
  [{ daemon: { environment: ["TZ=Mars/Base"] } }, ["--tz <zone>"], "not a known time zone"],
  [
    { daemon: { volumes: ["./a:/etc/ofelia/config.ini"] } },
    ["converted", "--accept config"],
    "config.ini",
  ],
  [{ labels: { "no-overlap": "$ONCE" } }, ["--env ONCE=<value>"], "docker compose config"],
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

describe("a variable of a Compose file", () => {
  const withFiles = (files: Record<string, object>) => ({
    readVariables: (path: string) => files[path],
  });
  const dotEnv = withFiles({ ".env": { TAG: "2", EMPTY: "" } });

  it.each([
    ["$TAG", "2"],
    [`\${TAG}.1`, "2.1"],
    [`\${TAG:-3}`, "2"],
    [`\${OTHER:-3}`, "3"],
    [`\${EMPTY:-3}`, "3"],
    [`a\${EMPTY-3}`, "a"],
    [`\${OTHER:-\${TAG}}`, "2"],
    [`\${TAG:+set}`, "set"],
    [`\${TAG:?is required}`, "2"],
    ["$$TAG", "$TAG"],
    ["$COMPOSE_PROJECT_NAME", "shop"],
  ])("%s is %j with the file .env", (text, value) => {
    const entries = imported({ service: { environment: { A: text } } }, dotEnv);
    expect(templatesOf(entries)).toMatchObject([{ environment: { A: value } }]);
  });

  it("has the value of --env before that of .env", () => {
    const options = { ...dotEnv, variables: { TAG: "5" } };
    const entries = imported({ service: { image: "app:$TAG", environment: ["TAG"] } }, options);
    expect(templatesOf(entries)).toMatchObject([{ image: "app:5", environment: { TAG: "5" } }]);
  });

  it.each([
    [{ service: { image: `app:\${TAG:-3}` } }, "--env TAG=3"],
    [{ service: { environment: ["FROM_SHELL"] } }, "--env FROM_SHELL=<value>"],
    [{ service: { volumes: ["$DATA/a:/a"] } }, "--env DATA=<value>"],
    [{ labels: { schedule: "$AT" } }, "--env AT=<value>"],
    [{ labels: { command: "tidy $WHAT" } }, "--env WHAT=<value>"],
    [{ service: { ports: ["$PORT:80"] } }, "converted"],
    [{ service: { environment: { PASSWORD: "$DB_PASSWORD" } } }, "converted"],
  ])("without a value in %j: %s", (parts, outcome) => {
    expect(outcomesOf(imported(parts))).toEqual([outcome]);
  });

  const files = withFiles({
    "a.env": { A: "a", B: "a", C: "a", TZ: "Asia/Tokyo" },
    "b.env": { B: "b", C: "b" },
  });

  it("comes from the last env_file, unless the service sets it", () => {
    const service = { env_file: ["a.env", { path: "b.env" }], environment: { C: "own" } };
    expect(templatesOf(imported({ service }, files))).toMatchObject([
      { environment: { A: "a", B: "b", C: "own" } },
    ]);
  });

  it("in Ofelia's env_file gives the time zone", () => {
    const entries = imported({ daemon: { env_file: "a.env" } }, files);
    expect(manifestsOf(entries)).toMatchObject([{ timezone: "Asia/Tokyo" }]);
  });

  it.each([
    ["gone.env", VIA_DOCKER],
    [[{ path: "gone.env", required: false }], "converted"],
  ])("in the missing env_file %j: %s", (env_file, outcome) => {
    expect(outcomesOf(imported({ service: { env_file } }, files))).toEqual([outcome]);
  });
});

describe("a job-exec", () => {
  const mounted = { volumes: ["/srv/data:/data"] };

  it.each([
    ["pg_dump -U app shop", {}],
    ["redis-cli bgsave", {}],
    ["curl -fsS http://localhost/cron", {}],
    ["nginx -s reload", {}],
    ["sh -c 'kill -HUP 1'", {}],
    ["find /var/cache/app -delete", mounted],
    ["tidy", { volumes: ["/scratch"] }],
    ["tidy", { network_mode: "host" }],
    ["tidy", { devices: ["/dev/sda"] }],
    ["tidy", { volumes: ["/var/run/docker.sock:/var/run/docker.sock"] }],
  ])("%s in a service with %j needs its container", (command, service) => {
    const parts = { labels: { command }, service };
    expect(outcomesOf(imported(parts))).toEqual([VIA_DOCKER]);
    expect(outcomesOf(imported(parts, { ...ON_HOST, viaDocker: true }))).toEqual(["converted"]);
  });

  it.each([
    "pg_dump -h db shop -f /data/shop.sql",
    "find /data/tmp -delete",
    "php /var/www/cron.php",
    "curl -fsS https://example.org/cron",
  ])("%s runs in a new container", (command) => {
    expect(outcomesOf(imported({ labels: { command }, service: mounted }))).toEqual(["converted"]);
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
