import { spawn } from "node:child_process";
import { once } from "node:events";
import { expect, it, onTestFinished } from "vitest";

/** Runs applications whose Jobs all start and then send `signal`, and returns how that ended. */
async function signalled(signal: string, setUp = "", applications = 1) {
  const program = `import { setTimeout } from "node:timers/promises";
    import { MeshModule, SCHEDULER } from "@mesh/nestjs";
    import { memoryStore } from "@mesh/scheduler/testing";
    import { NestFactory } from "@nestjs/core";
    const apps = [];
    let started = 0;
    let during = () => {};
    async function slow() {
      if (++started === apps.length) process.kill(process.pid, "${signal}");
      await setTimeout(200);
      await during();
      console.log("finished");
    }
    while (apps.length < ${applications}) {
      const imports = [MeshModule.forRoot({ store: memoryStore(Date.now), work: { slow } })];
      const root = { module: class {}, imports };
      apps.push(await NestFactory.createApplicationContext(root, { logger: false }));
    }
    const [app] = apps;
    ${setUp}
    for (const one of apps) await one.get(SCHEDULER).enqueue({ work: "slow" });`;
  const child = spawn(process.execPath, ["--input-type=module", "-e", program], {
    cwd: import.meta.dirname,
    stdio: ["ignore", "pipe", "inherit"],
  });
  onTestFinished(() => void child.kill("SIGKILL"));
  let output = "";
  child.stdout.on("data", (data) => (output += data));
  const [code, endedBy] = await once(child, "close");
  return { printed: output.split("\n").filter(Boolean), end: endedBy ?? code };
}

it.each([
  ["SIGTERM", ""],
  ["SIGINT", ""],
  ["SIGTERM", "app.enableShutdownHooks();"],
])("%s ends the process after its running Job, with %j", async (signal, setUp) => {
  expect(await signalled(signal, setUp)).toEqual({ printed: ["finished"], end: signal });
});

it("a signal drains every application of the process", async () => {
  const printed = ["finished", "finished"];
  expect(await signalled("SIGTERM", "", 2)).toEqual({ printed, end: "SIGTERM" });
});

it("a second signal ends the process at once", async () => {
  const setUp = `during = () => (process.kill(process.pid, "SIGINT"), setTimeout(60_000));`;
  expect(await signalled("SIGTERM", setUp)).toEqual({ printed: [], end: "SIGINT" });
});

it("an application's own listener decides how the process ends", async () => {
  const setUp = `process.once("SIGTERM", async () => {
    console.log(process.listenerCount("SIGTERM"));
    await app.close();
    console.log(process.listenerCount("SIGINT"));
  });`;
  expect(await signalled("SIGTERM", setUp)).toEqual({ printed: ["0", "finished", "0"], end: 0 });
});
