import type { JobTemplate } from "@mesh/declaration";
import { DEFAULT_REQUESTS, limitOf } from "@mesh/jobs/internal";

type Field = readonly [name: string, value: string | undefined];

/** How many characters of one word are shown. `-o json` has all of it. */
const LONGEST_WORD = 300;
/** An entrypoint before a command only prepares it. */
const LONGEST_WRAPPER = 60;

/** What a Job runs, as whom, and within which limits, with the defaults that apply. */
export function containerFields(template: JobTemplate, namespace: string): readonly Field[] {
  const { image, entrypoint, command, resources = {}, secrets = [] } = template;
  const { cpu = DEFAULT_REQUESTS.cpu, memory = DEFAULT_REQUESTS.memory } = resources;
  const requests = `cpu ${cpu}, memory ${memory}`;
  const limits = `cpu ${limitOf(resources, "cpu")}, memory ${limitOf(resources, "memory")}`;
  const longest = command === undefined ? LONGEST_WORD : LONGEST_WRAPPER;
  const absent = entrypoint === undefined ? "the image's default" : undefined;
  return [
    ["image", image],
    ["entrypoint", entrypoint && (wordsText(entrypoint, longest) || "none")],
    ["command", command ? wordsText(command, LONGEST_WORD) : absent],
    ["user", userText(template, namespace)],
    ["limits", limits],
    ["requests", requests === limits ? undefined : requests],
    ["secrets", secrets.map(secretText).join(", ") || undefined],
  ];
}

function wordsText(words: readonly string[], longest: number): string {
  return words.map((word) => wordText(word, longest)).join(" ");
}

/** A word in quotes if it needs them. Of a long one, the beginning and the size. */
function wordText(word: string, longest: number): string {
  const characters = [...word.replace(/\n+$/, "")];
  const text = characters.join("");
  if (characters.length <= longest) return /^[\w@%+=:,./-]+$/.test(text) ? text : quoted(text);
  const lines = text.split("\n").length;
  const size = lines > 1 ? `${lines} lines` : `${characters.length} characters`;
  return `${quoted(`${characters.slice(0, longest).join("")}…`)} (${size})`;
}

function quoted(text: string): string {
  return /['\n\t]/.test(text) ? JSON.stringify(text) : `'${text}'`;
}

/** A host keeps its uids to itself, so only their source is known here. */
function userText({ user, hostFolders = [] }: JobTemplate, namespace: string): string {
  if (user !== undefined) return `${user}, as its node offers it`;
  const account = `the node's unprivileged account for namespace ${namespace}`;
  return hostFolders.length === 0
    ? `${account}, not the image's USER`
    : `a host folder's uid if the node sets one, or ${account}`;
}

function secretText(secret: NonNullable<JobTemplate["secrets"]>[number]): string {
  const { name, key = "value", env, file = env === undefined ? name : undefined } = secret;
  const targets = [env && `$${env}`, file && `file ${file}`].filter(Boolean);
  return `${targets.join(" and ")} from ${name}/${key}`;
}
