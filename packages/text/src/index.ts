export { decodeText } from "./decode-text.ts";
export { findLookalikeSpace } from "./lookalike-spaces.ts";
