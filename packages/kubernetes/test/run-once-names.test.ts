import { parseManifest } from "@mesh/declaration";
import { expect, it } from "vitest";
import { toKubernetes } from "../src/index.ts";

// Clusters have Jobs with these names. Under a new name, a finished migration would run again.
it.each([
  ["/etc/mesh/crm", "crm-schema-901a3a83"],
  ["/etc/mesh/crm/run.sh", "crm-schema-e7515d75"],
])("the Job of a run-once step that mounts %s keeps its released name %s", (source, name) => {
  const manifest = parseManifest({
    module: "crm",
    version: 1,
    resources: [
      { type: "directory", path: "/etc/mesh/crm" },
      { type: "file", path: "/etc/mesh/crm/run.sh", content: "echo tidy\n", mode: "0750" },
      {
        type: "container",
        name: "schema",
        image: `registry.example.org/team/tool@sha256:${"ab".repeat(32)}`,
        "run-once": true,
        volumes: [{ source, target: "/etc/crm", readOnly: true }],
      },
    ],
  });
  for (const options of [{}, { user: { uid: 1000, gid: 1000 } }]) {
    expect(toKubernetes(manifest, options).objects.at(-1)?.metadata.name).toBe(name);
  }
});
