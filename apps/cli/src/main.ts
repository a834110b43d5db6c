import { runMesh } from "./program.ts";
import { runInProcess } from "./runtime/process.ts";

await runInProcess(runMesh);
