import { argumentRangeError, type ParseResult, quote } from "@mesh/input";
import { unwrap } from "../model/errors.ts";
import { describe, type Problem, type Reading, toDiagnostic } from "../model/finding.ts";

/** An amount of CPU. `canonical` is its text in the canonical form of Kubernetes. */
export interface CpuQuantity {
  readonly millicores: number;
  readonly canonical: string;
}

/** An amount of memory. `canonical` is its text in the canonical form of Kubernetes. */
export interface MemoryQuantity {
  readonly bytes: number;
  readonly canonical: string;
}

export type QuantityKind = "cpu" | "memory";

/** A validated quantity: `units` is in millicores or bytes, and `exact` keeps its notation. */
export interface Amount {
  readonly units: number;
  readonly exact: ExactQuantity;
}

const MAX_TEXT = 64;
const MAX_MILLICORES = 1_000_000n;
const SMALLEST_CONTAINER_BYTES = 6 * 1024 * 1024;
const NANO_PER_UNIT = { cpu: 1_000_000n, memory: 1_000_000_000n } as const;
const LIMIT = { cpu: MAX_MILLICORES, memory: BigInt(Number.MAX_SAFE_INTEGER) } as const;

const DECIMAL = ["n", "u", "m", "", "k", "M", "G", "T", "P", "E"];
const BINARY = ["Ki", "Mi", "Gi", "Ti", "Pi", "Ei"];
const SUFFIXES = [...DECIMAL.filter((suffix) => suffix !== ""), ...BINARY];

const EXAMPLE = {
  cpu: 'cpu is written in cores or millicores, such as "500m" or "2"',
  memory: 'memory is written in bytes with a suffix, such as "128Mi" or "1Gi"',
} as const;

/**
 * The exact amount of a quantity, written as in Kubernetes: `"500m"`, `2`, `"128Mi"`. `cpu` is
 * above 0 and at most 1000 cores, in whole millicores. `memory` is above 0 and at most 2^53 - 1, in
 * whole bytes. Throws a `DeclarationError` with one of the `quantity.*` codes.
 */
export function parseQuantity(text: string | number, kind: "cpu"): CpuQuantity;
export function parseQuantity(text: string | number, kind: "memory"): MemoryQuantity;
export function parseQuantity(
  text: string | number,
  kind: QuantityKind,
): CpuQuantity | MemoryQuantity {
  return unwrap(safeParse(text, kind));
}

/**
 * Like `parseQuantity`, but returns the problem and does not throw it. Less than 6Mi of memory is a
 * warning.
 */
export function safeParseQuantity(text: string | number, kind: "cpu"): ParseResult<CpuQuantity>;
export function safeParseQuantity(
  text: string | number,
  kind: "memory",
): ParseResult<MemoryQuantity>;
export function safeParseQuantity(
  text: string | number,
  kind: QuantityKind,
): ParseResult<CpuQuantity | MemoryQuantity> {
  return safeParse(text, kind);
}

function safeParse(
  text: string | number,
  kind: QuantityKind,
): ParseResult<CpuQuantity | MemoryQuantity> {
  if (kind !== "cpu" && kind !== "memory") {
    throw argumentRangeError(`kind must be cpu or memory, found ${quote(kind)}`);
  }
  const { value, problem } = readQuantity(text, kind);
  if (problem !== undefined) {
    return { ok: false, diagnostics: [toDiagnostic({ ...problem, path: [] })] };
  }
  const { units, exact } = value;
  const canonical = canonicalText(exact);
  const warning = kind === "memory" ? memoryWarning(units, `${text}`) : undefined;
  return {
    ok: true,
    value: kind === "cpu" ? { millicores: units, canonical } : { bytes: units, canonical },
    warnings: warning === undefined ? [] : [toDiagnostic({ ...warning, path: [] })],
  };
}

const unitlessHelp = (amount: number): string =>
  `write ${amount}${amount < 64 ? "Gi" : "Mi"}: without a suffix, it is bytes`;

/** The warning for less memory than container engines accept, else `undefined`. */
export function memoryWarning(bytes: number, text: string): Problem | undefined {
  if (bytes >= SMALLEST_CONTAINER_BYTES) return undefined;
  return {
    code: "quantity.memory-below-6Mi",
    severity: "warning",
    message: "a container with less than 6Mi of memory is rejected by most engines",
    found: `${bytes} bytes`,
    help: /^\d+$/.test(text) ? unitlessHelp(Number(text)) : "use 6Mi or more",
  };
}

/**
 * The exact text of an amount: whole cores or millicores, or bytes with the largest binary suffix
 * that divides them. Equal amounts have the same text.
 */
export function formatAmount(units: number, kind: QuantityKind): string {
  if (kind === "cpu") return units % 1000 === 0 ? String(units / 1000) : `${units}m`;
  let value = units;
  let power = 0;
  while (power < BINARY.length && value % 1024 === 0) {
    value /= 1024;
    power++;
  }
  return `${value}${power === 0 ? "" : BINARY[power - 1]}`;
}

/** Whether a number is a quantity. No container has `memory: 512`, so its author means `512Mi`. */
export const isAmountNumber = (value: unknown, kind: QuantityKind): boolean =>
  typeof value === "number" &&
  !(kind === "memory" && value > 0 && value < SMALLEST_CONTAINER_BYTES);

export function readQuantity(given: unknown, kind: QuantityKind): Reading<Amount> {
  const text = isAmountNumber(given, kind) ? `${given}` : given;
  if (typeof text !== "string") return { problem: quantityTypeProblem(text, kind) };
  const { value: exact, problem } = readExact(text, kind);
  if (problem !== undefined) return { problem };
  const { nano, family } = exact;
  if (nano < 0n) {
    return refuse(text, "quantity.negative", `${kind} cannot be negative`, "use a value above 0");
  }
  if (kind === "cpu" && family === "binary") {
    const help = `${EXAMPLE.cpu}; suffixes with "i" are for memory`;
    return refuse(text, "quantity.unit", "cpu cannot have a binary suffix", help);
  }
  if (nano === 0n) {
    const help = "use a value above 0, or remove the field to get the default";
    return refuse(text, "quantity.zero", `${kind} cannot be 0`, help);
  }
  const unit = NANO_PER_UNIT[kind];
  if (nano % unit !== 0n) {
    const whole = kind === "cpu" ? "whole millicores" : "whole bytes";
    const hint = kind === "memory" && text.endsWith("m") ? '; "m" is a thousandth of a byte' : "";
    return refuse(text, "quantity.precision", `${kind} must be in ${whole}${hint}`, EXAMPLE[kind]);
  }
  const units = nano / unit;
  if (units > LIMIT[kind]) {
    const most = kind === "cpu" ? "1000 cores" : "9007199254740991 bytes";
    return refuse(text, "quantity.too-large", `${kind} can be at most ${most}`, EXAMPLE[kind]);
  }
  return { value: { units: Number(units), exact } };
}

function refuse(text: string, code: string, message: string, help: string): { problem: Problem } {
  return { problem: { code, message, found: quote(text), help } };
}

/** The problem for a quantity of the wrong type. Only a host's declaration refuses a number. */
export function quantityTypeProblem(value: unknown, kind: QuantityKind): Problem {
  const isNumber = typeof value === "number";
  const base = { code: "quantity.type", found: describe(value) } as const;
  if (isNumber && !isAmountNumber(value, kind)) {
    return { ...base, message: "memory needs a suffix", help: unitlessHelp(value) };
  }
  return {
    ...base,
    message: `${kind} must be a string${isNumber ? "" : " or a number"}`,
    help: isNumber ? `quote it: "${value}"` : EXAMPLE[kind],
  };
}

/**
 * A parsed quantity: `nano` is its value in billionths, and `family` the notation of its suffix.
 */
export interface ExactQuantity {
  readonly nano: bigint;
  readonly family: "decimal" | "binary" | "exponent";
}

/**
 * Parses the syntax of a Kubernetes quantity, without a range check; `kind` is only for messages.
 * Parts smaller than a billionth are rounded away from zero.
 */
export function readExact(text: string, kind: QuantityKind): Reading<ExactQuantity> {
  const help = EXAMPLE[kind];
  if (text === "") return refuse(text, "quantity.empty", `${kind} is empty`, help);
  if (/^\s|\s$/.test(text)) {
    return refuse(text, "quantity.whitespace", `${kind} has spaces around it`, "remove the spaces");
  }
  const match = text.length > MAX_TEXT ? null : SHAPE.exec(text);
  if (match === null) {
    const message = `${kind} is not a valid quantity: a number with an optional suffix`;
    return refuse(text, "quantity.syntax", message, help);
  }
  const [, sign, digits = "", suffix = ""] = match;
  if (suffix === "" || SUFFIXES.includes(suffix)) {
    const family = suffix.endsWith("i") ? "binary" : "decimal";
    return { value: exactOf(sign === "-", digits, scaleOf(suffix), family) };
  }
  const exponent = /^[eE]([+-]?\d+)$/.exec(suffix)?.[1];
  if (exponent !== undefined) {
    const power = Math.max(-400, Math.min(400, Number(exponent)));
    return { value: exactOf(sign === "-", digits, { base: 10n, power }, "exponent") };
  }
  return {
    problem: {
      code: "quantity.suffix",
      message: `${kind} has an unknown suffix ${quote(suffix)}`,
      found: quote(text),
      allowed: SUFFIXES,
      help: suffixHelp(suffix, kind),
    },
  };
}

const SHAPE = /^([+-]?)(\d+\.?\d*|\.\d+)([A-Za-z]*|[eE][+-]?\d+)$/;

function suffixHelp(suffix: string, kind: QuantityKind): string {
  const nearest = SUFFIXES.find((known) => known.toLowerCase() === suffix.toLowerCase());
  if (nearest !== undefined) return `write ${nearest}`;
  const withoutB = suffix.replace(/b$/i, "");
  const letter = withoutB.slice(0, 1).toUpperCase();
  if (kind === "memory" && "KMGTPE".includes(letter) && letter !== "") {
    return `write ${letter}i (1024-based)${letter === "K" ? " or k" : ` or ${letter}`}`;
  }
  return EXAMPLE[kind];
}

interface Scale {
  readonly base: bigint;
  readonly power: number;
}

function scaleOf(suffix: string): Scale {
  const binary = BINARY.indexOf(suffix);
  if (binary >= 0) return { base: 1024n, power: binary + 1 };
  return { base: 10n, power: (DECIMAL.indexOf(suffix) - 3) * 3 };
}

function exactOf(
  negative: boolean,
  digits: string,
  scale: Scale,
  family: ExactQuantity["family"],
): ExactQuantity {
  const [whole = "", fraction = ""] = digits.split(".");
  let numerator = BigInt(whole + fraction) * 1_000_000_000n;
  let denominator = 10n ** BigInt(fraction.length);
  const factor = scale.base ** BigInt(Math.abs(scale.power));
  if (scale.power >= 0) numerator *= factor;
  else denominator *= factor;
  const magnitude = (numerator + denominator - 1n) / denominator;
  const nano = negative ? -magnitude : magnitude;
  return { nano, family };
}

/** The text of a quantity in the canonical form of Kubernetes. */
export function canonicalText({ nano, family }: ExactQuantity): string {
  if (nano === 0n) return "0";
  const sign = nano < 0n ? "-" : "";
  const magnitude = nano < 0n ? -nano : nano;
  const bytes = magnitude / 1_000_000_000n;
  if (family === "binary" && magnitude % 1_000_000_000n === 0n && bytes >= 1024n) {
    return sign + scaled(bytes, 1024n, BINARY.length, (power) => BINARY[power - 1] ?? "");
  }
  if (family === "exponent") {
    return sign + scaled(magnitude, 1000n, 400, (step) => (step === 3 ? "" : `e${step * 3 - 9}`));
  }
  return sign + scaled(magnitude, 1000n, DECIMAL.length - 1, (step) => DECIMAL[step] ?? "");
}

/** Divides by `base` while there is no remainder, at most `most` times, and adds the suffix. */
function scaled(
  value: bigint,
  base: bigint,
  most: number,
  suffix: (power: number) => string,
): string {
  let rest = value;
  let power = 0;
  while (power < most && rest % base === 0n) {
    rest /= base;
    power++;
  }
  return `${rest}${power === 0 && base === 1024n ? "" : suffix(power)}`;
}
