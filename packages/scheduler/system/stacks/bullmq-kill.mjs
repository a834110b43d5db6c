// Preloaded into the cut-over script. KILL_AT=3 kills it before its third removal from Redis.
import { createRequire } from "node:module";

const { Redis } = createRequire(import.meta.url)("ioredis");
const { multi } = Redis.prototype;
let calls = 0;
Redis.prototype.multi = function (...args) {
  calls += 1;
  if (calls === Number(process.env.KILL_AT)) process.kill(process.pid, "SIGKILL");
  return multi.apply(this, args);
};
