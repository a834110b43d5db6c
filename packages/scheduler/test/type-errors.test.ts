import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { temporaryFolder, typeErrors } from "./support/examples.ts";

it("a wrong input in a list gets an error that ends with its field", () => {
  const file = join(temporaryFolder(), "service.ts");
  writeFileSync(
    file,
    `import { defineWork } from "@mesh/scheduler";
    import { createTestScheduler } from "@mesh/scheduler/testing";
    import { z } from "zod";

    const mail = defineWork({ input: z.object({ userId: z.number() }) });
    const test = createTestScheduler({ now: new Date(), work: { mail } });
    const jobs = ["ada"].map((userId) => ({ work: mail, input: { userId } }));
    await test.enqueueMany(jobs);
    const daily = jobs.map((jobTemplate) => ({ name: "a", schedule: "0 9 * * *", jobTemplate }));
    await test.sync(daily, { owner: "shop" });`,
  );
  const ending =
    /'input\.userId' are incompatible.*\n *Type 'string' is not assignable to type 'number'.$/;
  expect(typeErrors([file])).toEqual([
    expect.stringMatching(ending),
    expect.stringMatching(ending),
  ]);
});
