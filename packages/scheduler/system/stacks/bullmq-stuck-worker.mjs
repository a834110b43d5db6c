// Takes five jobs of a queue and finishes none, so that they are active when it is killed.
import { createRequire } from "node:module";

const { Worker } = createRequire(import.meta.url)("bullmq");
const connection = { url: process.env.REDIS_URL };
const options = { connection, concurrency: 5, lockDuration: 4000, skipStalledCheck: true };
new Worker(process.argv[2], () => new Promise(() => console.log("taken")), options);
