import type { LineCounter, Node } from "yaml";

/** An error or warning about the YAML text itself. `start` and `end` are offsets in the text. */
export interface YamlFinding {
  readonly code: string;
  readonly severity?: "warning";
  readonly message: string;
  readonly help: string;
  readonly start: number;
  readonly end: number;
}

/** One document: its plain value, and its nodes, which have their position in the text. */
export interface YamlDocument {
  readonly value: unknown;
  readonly root: Node;
}

/** The result of reading YAML. `documents` is empty if a finding is an error. */
export interface YamlText {
  readonly documents: readonly YamlDocument[];
  readonly findings: readonly YamlFinding[];
  readonly lines: LineCounter;
}

/** The message for the most frequent mistake: a schedule that begins with `*`, without quotes. */
export function quoteSchedule(value: string): { message: string; help: string } {
  return {
    message: "a schedule that begins with * needs quotes: without them, YAML reads * as an alias",
    help: `write schedule: "${value}"`,
  };
}
