// Vitest evaluates a setup file before each test file, but a process needs the hooks only once.
import { inject } from "vitest";
import { register } from "./node-hooks.mjs";

const isRegistered = Symbol.for("mesh.test.hooks");

if (!globalThis[isRegistered]) {
  globalThis[isRegistered] = true;
  register(inject("aliases"));
}
