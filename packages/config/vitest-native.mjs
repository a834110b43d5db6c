// Vitest evaluates a setup file before each test file, but a process needs the hooks only once.
import { register } from "node:module";
import { inject } from "vitest";

const isRegistered = Symbol.for("mesh.test.hooks");

if (!globalThis[isRegistered]) {
  globalThis[isRegistered] = true;
  register("./node-hooks.mjs", import.meta.url, { data: inject("aliases") });
}
