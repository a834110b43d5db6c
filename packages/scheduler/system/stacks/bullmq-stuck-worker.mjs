// Takes five jobs of a queue and finishes none, so that they are active when it is killed.
import { createRequire } from "node:module";

const { Worker } = createRequire(import.meta.url)("bullmq");
const connection = { host: "127.0.0.1", port: Number(new URL(process.env.REDIS_URL).port) };
const options = { connection, concurrency: 5, lockDuration: 4000, skipStalledCheck: true };
new Worker(process.argv[2], () => new Promise(() => console.log("taken")), options);
