import { parseManifestsYaml } from "@mesh/declaration/yaml";
import { describe, expect, it } from "vitest";
import { mesh } from "../support/mesh.ts";

const comments = (out: string) => out.match(/^#.*$/gm)?.join("\n") ?? "";
const crontab = (stdin: string, ...more: string[]) =>
  mesh(["import", "crontab", "-", ...more], { stdin });

describe("a secret in what is imported", () => {
  it.each([
    ["30 2 * * * PGPASSWORD=s3cret pg_dump shop", "pg-dump-shop SECRET_PGPASSWORD"],
    ["TOKEN=s3cret\n30 2 * * * sync", "sync TOKEN"],
    ["DB_PASS=s3cret\n# it was s3cret\n@daily run", "run DB_PASS"],
  ])("%s: the manifest refers to a secret instead", async (line, secret) => {
    const ran = await crontab(line);
    expect([ran.exitCode, parseManifestsYaml(ran.out).diagnostics]).toEqual([0, []]);
    expect(ran.out + ran.err).not.toContain("s3cret");
    for (const printed of [comments(ran.out), ran.err]) {
      expect(printed).toContain(`mesh secret set ${secret}`);
    }
  });

  it.each([
    ["@daily cd /srv && DB_PASS='my s3cret' ./x.sh", "DB_PASS", "DB_PASS=*** ./x.sh"],
    ["@daily mysql --password s3cret shop", "password", "--password *** shop"],
    ["@daily mysqldump -u root -ps3cret shop", "password", "-u root -p*** shop"],
  ])("%s: the comment hides it and names it, and the work keeps it", async (line, name, shown) => {
    const ran = await crontab(line);
    const { manifests, diagnostics } = parseManifestsYaml(ran.out);
    expect([ran.exitCode, diagnostics]).toEqual([0, []]);
    expect(JSON.stringify(manifests)).toContain("s3cret");
    expect(manifests[0]).toHaveProperty("name", expect.not.stringContaining("cret"));
    expect(comments(ran.out)).toContain(shown);
    for (const printed of [comments(ran.out), ran.err]) {
      expect(printed).toContain(`what looks like a secret (${name}): keep it out of the file`);
      expect(printed).toContain(`mesh secret set ${name.toLowerCase().replace("_", "-")}`);
      expect(printed).toContain("docs/fleet/storage.md#secrets");
      expect(printed).not.toContain("s3cret");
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
    const fromCompose = await mesh(["import", "compose", "-"], { stdin: compose });
    expect(comments(fromCompose.out)).toContain("mesh secret set a PASSWORD");
    expect(fromCompose.out).not.toMatch(/correct|horse/);
    const stdin = JSON.stringify(job);
    const fromKubernetes = await mesh(["import", "kubernetes", "-"], { stdin });
    expect(comments(fromKubernetes.out)).toContain("a secret (API_KEY)");
  });
});
