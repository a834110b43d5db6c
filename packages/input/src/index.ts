export { argumentRangeError, argumentTypeError } from "./argument-error.ts";
export {
  checkId,
  checkList,
  checkMisplaced,
  checkNumber,
  checkObject,
  checkOptions,
  checkString,
  checkTime,
  checkTimes,
  checkWhen,
} from "./arguments.ts";
export { formatDiagnostic, type SourceDiagnostic } from "./code-frame.ts";
export { copyPlain, type Path, pointerTo, readPlain, setOwn } from "./copy-plain.ts";
export { describeIssue } from "./describe-issue.ts";
export { type Diagnostic, type ParseResult, type Position, problem, quote } from "./diagnostic.ts";
export { DiagnosticError, describeProblems, hasBrand, setBrand } from "./diagnostic-error.ts";
export { checkInstant, instant, isInstant } from "./instant.ts";
export {
  knownValueFinder,
  maskRanges,
  type TextCuts,
  type ValueFinder,
  type ValueRange,
} from "./known-values.ts";
export { isLabel } from "./label.ts";
export { editDistance, foldWord, nearestName, renameHelp } from "./nearest-name.ts";
export { type Nullable, withoutNulls } from "./nulls.ts";
export { type ParsedInstant, parseInstant } from "./parse-instant.ts";
export { isPathWithin } from "./path-within.ts";
export { isCredentialName, mentionsCredential } from "./secret-names.ts";
export {
  findSecrets,
  hideSecrets,
  isSecretVariable,
  isSwitch,
  type Secret,
} from "./secret-text.ts";
export {
  type Check,
  checkText,
  either,
  flag,
  later,
  listOf,
  mapOf,
  numberFrom,
  oneOf,
  someOf,
  text,
  textUpTo,
  unknownName,
  utf8Length,
  variantOf,
  versionOf,
  wholeNumber,
} from "./shape.ts";
export { isPlainMap } from "./value-kind.ts";
export { type Instant, toEpochMs, type When } from "./when.ts";
