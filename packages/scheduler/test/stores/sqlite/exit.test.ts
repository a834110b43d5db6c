import { expect, it } from "vitest";
import { EVERY_CALL, PRINTED_BY_EVERY_CALL, runScript } from "../../support/script.ts";
import { newFile } from "../../support/sqlite.ts";

it("a script that never starts its scheduler exits after its last call, and no sooner", async () => {
  const printed = await runScript(`
    const store = sqliteStore(${JSON.stringify(newFile())});
    const scheduler = createScheduler({ store, work: { mail() {} }, authorize: () => true });
    ${EVERY_CALL}`);
  expect(printed).toEqual(PRINTED_BY_EVERY_CALL);
}, 60_000);
