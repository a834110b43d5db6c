// An `import` of TypeScript would parse its nine megabytes twice more, to find its format and its
// exports, which takes longer than loading it.
import { createRequire } from "node:module";

export const ts = createRequire(import.meta.url)("typescript");
