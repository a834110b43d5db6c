import type { ModuleManifest } from "@mesh/declaration";
import { expect, it } from "vitest";
import { toKubernetes } from "../src/index.ts";

const image = `docker.io/library/busybox@sha256:${"0123456789abcdef".repeat(4)}`;

it.each([{ schedule: "0 3 * * *" }, { "run-once": true }])(
  "the secret of a step with %o becomes a secretKeyRef",
  (kind) => {
    const secrets = [{ name: "tracker", env: "TOKEN" }];
    const step = { type: "container", name: "poll", image, secrets, ...kind } as const;
    const module: ModuleManifest = { kind: "Module", module: "a", version: 1, resources: [step] };
    const text = JSON.stringify(toKubernetes(module));
    const secretKeyRef = { name: "tracker", key: "value" };
    expect(text).toContain(JSON.stringify({ name: "TOKEN", valueFrom: { secretKeyRef } }));
    expect(text).toContain("kubernetes.secret");
  },
);
