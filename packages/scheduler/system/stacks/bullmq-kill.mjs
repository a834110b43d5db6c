// Preloaded into the cut-over script. KILL_AT=remove:3 kills it before its third `remove`.
import { createRequire } from "node:module";

const { Job, Queue } = createRequire(import.meta.url)("bullmq");
const [method, count] = process.env.KILL_AT.split(":");
const { prototype } = method in Queue.prototype ? Queue : Job;
const original = prototype[method];
let calls = 0;
prototype[method] = function (...args) {
  calls += 1;
  if (calls === Number(count)) process.kill(process.pid, "SIGKILL");
  return original.apply(this, args);
};
