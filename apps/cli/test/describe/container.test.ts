import type { JobTemplate } from "@mesh/declaration";
import { createJob } from "@mesh/jobs";
import { expect, it } from "vitest";
import { containerFields } from "../../src/describe/container.ts";

const fieldsOf = (more: Partial<JobTemplate>) =>
  Object.fromEntries(containerFields({ image: "app:1", ...more }, "shop"));

it("a Job with only an image shows the defaults that it runs with", () => {
  const created = createJob({ name: "a", image: "app:1" }, { jobId: "a", namespace: "a", now: 0 });
  expect(fieldsOf({})).toEqual(fieldsOf(created.state.job.spec));
  expect(fieldsOf({})).toEqual({
    image: "app:1",
    command: "the image's default",
    user: "the node's unprivileged account for namespace shop, not the image's USER",
    limits: "cpu none, memory none",
    requests: "cpu 100m, memory 128Mi",
  });
});

it.each<[Partial<JobTemplate>, object]>([
  [{ command: ["sh", "-c", 'echo "a b"', ""] }, { command: `sh -c 'echo "a b"' ''` }],
  [{ command: ["echo", "it's"] }, { command: `echo "it's"` }],
  [
    { entrypoint: [], command: ["run"] },
    { entrypoint: "none", command: "run" },
  ],
  [
    { entrypoint: ["sh", "-c", "umask 022\ncd\nexec run\n", "cron"] },
    { entrypoint: 'sh -c "umask 022\\ncd\\nexec run" cron', command: undefined },
  ],
  [
    { entrypoint: ["sh", "-c", "umask 022\n".repeat(39)], command: ["run"] },
    { entrypoint: `sh -c "${"umask 022\\n".repeat(6)}…" (39 lines)`, command: "run" },
  ],
  [{ command: ["a".repeat(400)] }, { command: `'${"a".repeat(300)}…' (400 characters)` }],
  [{ user: "backup" }, { user: "backup, as its node offers it" }],
  [
    { resources: { memory: "1Gi", limits: { cpu: "none" } } },
    { limits: "cpu none, memory 1Gi", requests: "cpu 100m, memory 1Gi" },
  ],
  [
    { secrets: [{ name: "restic", key: "password", env: "RESTIC_PASSWORD" }, { name: "tls" }] },
    { secrets: "$RESTIC_PASSWORD from restic/password, file tls from tls/value" },
  ],
])("%j shows %j", (template, shown) => {
  expect(fieldsOf(template)).toMatchObject(shown);
});
