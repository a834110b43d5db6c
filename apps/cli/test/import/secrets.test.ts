import { parseManifestsYaml } from "@mesh/declaration/yaml";
import { describe, expect, it } from "vitest";
import { mesh } from "../support/mesh.ts";

const comments = (out: string) => out.match(/^#.*$/gm)?.join("\n") ?? "";
const crontab = (stdin: string, ...more: string[]) =>
  mesh(["import", "crontab", "-", "--on", "host=web", "--agent-user", ...more], { stdin });

describe("a secret in what is imported", () => {
  it.each([
    ["30 2 * * * PGPASSWORD=s3cret pg_dump shop", "SECRET_PGPASSWORD", "=*** pg_dump shop"],
    ["TOKEN=s3cret\n30 2 * * * sync", "TOKEN", "* sync"],
    ["DB_PASS=s3cret\n# it was s3cret\n@daily run", "DB_PASS", "it was ***"],
    ["@daily cd /srv && DB_PASS='my s3cret' ./x.sh", "SECRET_DB_PASS", "DB_PASS=*** ./x.sh"],
    ["@daily mysql --password s3cret shop", "SECRET_PASSWORD", "--password *** shop"],
    ["@daily mysqldump -u a -ps3cret shop > /var/a.sql", "SECRET_PASSWORD", "-u a -p*** shop"],
  ])("%j: the manifest refers to the secret %s instead", async (line, key, shown) => {
    const ran = await crontab(line);
    const { manifests, diagnostics } = parseManifestsYaml(ran.out);
    const [, name] = /^name: (.*)/m.exec(ran.out) ?? [];
    expect([ran.exitCode, diagnostics]).toEqual([0, []]);
    expect(manifests).toMatchObject([{ jobTemplate: { secrets: [{ name, key, env: key }] } }]);
    expect(ran.out + ran.err + (await crontab(line, "-o", "json")).out).not.toContain("s3cret");
    expect(comments(ran.out)).toContain(shown);
    for (const printed of [comments(ran.out), ran.err]) {
      expect(printed).toContain(`mesh secret set ${name} ${key}`);
    }
  });

  it("a line that cannot come does not show it either", async () => {
    const { err } = await crontab("0 24 * * * TOKEN=s3cret sync");
    expect(err).toContain("0 24 * * * TOKEN=****** sync");
  });

  it("is found in a compose file and in objects of Kubernetes", async () => {
    const labels = {
      "ofelia.job-run.a.schedule": "@daily",
      "ofelia.job-run.a.image": "app:1",
      "ofelia.job-run.a.environment": '["PASSWORD=correct horse"]',
    };
    const compose = JSON.stringify({ services: { app: { image: "app:1", labels } } });
    const container = { name: "a", image: "app:1", env: [{ name: "API_KEY", value: "s3cret" }] };
    const template = { spec: { restartPolicy: "Never", containers: [container] } };
    const job = {
      apiVersion: "batch/v1",
      kind: "Job",
      metadata: { name: "a" },
      spec: { template },
    };
    const fromCompose = await mesh(["import", "compose", "-", "--tz", "UTC"], { stdin: compose });
    expect(comments(fromCompose.out)).toMatch(/mesh secret set a-[0-9a-f]{8} PASSWORD/);
    expect(fromCompose.out).not.toMatch(/correct|horse/);
    const stdin = JSON.stringify(job);
    const fromKubernetes = await mesh(["import", "kubernetes", "-"], { stdin });
    expect(comments(fromKubernetes.out)).toContain("mesh secret set a API_KEY");
    expect(fromKubernetes.out + fromKubernetes.err).not.toContain("s3cret");
  });
});
