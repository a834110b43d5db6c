import { CST, Lexer } from "yaml";
import { FOREIGN } from "../manifest/foreign.ts";
import type { YamlFinding, YamlText } from "./finding.ts";

/**
 * A root cause to report instead of all other errors in invalid input: the input is a crontab, or
 * it has a character that only looks like a space. `undefined` if neither applies.
 */
export function findCause(text: string, { findings }: YamlText): YamlFinding | undefined {
  // Do not run the lexer on input that was rejected for its size, depth or a control character.
  const isUnread = findings.some(({ code }) => /^yaml\.(too-|control-char)/.test(code));
  return checkCrontab(text) ?? (isUnread ? undefined : findLookalikeSpace(text));
}

const IGNORED = /^\s*(?:#|$)/;
const SETTING = /^\s*[A-Za-z_]\w*\s*=/;
const ENTRY = /^\s*(?:@[a-z]+|[\d*][\d*,/-]*(?:[ \t]+[\w*,/-]+){4})[ \t]+\S/;

/** The finding for a crontab, which is seldom valid YAML; `undefined` for any other text. */
function checkCrontab(text: string): YamlFinding | undefined {
  const lines = text.split(/\r?\n/).filter((line) => !IGNORED.test(line));
  const entry = lines.find((line) => ENTRY.test(line));
  if (entry === undefined) return undefined;
  if (!lines.every((line) => ENTRY.test(line) || SETTING.test(line))) return undefined;
  const start = text.indexOf(entry);
  return {
    code: FOREIGN,
    message: "this is a crontab",
    help: "mesh import crontab FILE --on host=NAME --user NAME turns it into Mesh manifests",
    start,
    end: start + entry.length,
  };
}

const LOOKALIKE = /[\u00a0\u1680\u2000-\u200b\u202f\u205f\u2060\u3000]/;
const SPACE = LOOKALIKE.source;
/**
 * Matches a lookalike space where YAML needs a real one: at the start or end of a line or value,
 * after a list's hyphen, or next to a colon.
 */
const AS_SYNTAX = new RegExp(`(?<=^ {0,200}-?|:)${SPACE}|${SPACE}$`, "m");

/**
 * The error for the first character that looks like a space where YAML needs a real one, as in text
 * copied from a web page. Comments, quoted strings and block scalars can contain such characters.
 */
function findLookalikeSpace(text: string): YamlFinding | undefined {
  if (!LOOKALIKE.test(text)) return undefined;
  let offset = 0;
  let isBlock = false;
  let isScalar = false;
  for (const lexeme of new Lexer().lex(text)) {
    if (isScalar) {
      const match = isBlock ? null : AS_SYNTAX.exec(lexeme);
      if (match !== null) return findingAt(text, offset + match.index);
      isBlock = false;
    } else if (CST.tokenType(lexeme) === "block-scalar-header") {
      isBlock = true;
    }
    isScalar = lexeme === CST.SCALAR;
    if (!isScalar && lexeme !== CST.DOCUMENT && lexeme !== CST.FLOW_END) offset += lexeme.length;
  }
  return undefined;
}

function findingAt(text: string, start: number): YamlFinding {
  const unit = text.charCodeAt(start).toString(16).toUpperCase().padStart(4, "0");
  const name = unit === "00A0" ? "the no-break space" : "the character";
  return {
    code: "yaml.syntax",
    message: `${name} U+${unit} looks like a space, but YAML reads it as text`,
    help: "replace each one with an ordinary space, or quote the value",
    start,
    end: start + 1,
  };
}
