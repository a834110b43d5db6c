import { stripVTControlCharacters } from "node:util";
import type { Notice } from "../model/notice.ts";

export const FORMATS = ["json", "slack", "discord", "teams", "mattermost"] as const;
export type Format = (typeof FORMATS)[number];

/** A notice, and the number of earlier ones that it replaced. */
export interface Message {
  readonly notice: Notice;
  readonly more: number;
}

// Lengths are UTF-16 code units after escaping, which is never less than a service counts.
const SUMMARY_LENGTH = 1000;
const DISCORD_LENGTH = 2000;
const SLACK_SECTION_LENGTH = 3000;
/** Current servers split a post at 16,383 characters, older ones at this length. */
const MATTERMOST_LENGTH = 4000;
/** Keeps a card below 14 KB of UTF-8: Teams allows 28 KB, but may measure it in UTF-16. */
const TEAMS_OUTPUT_LENGTH = 3000;

const SLACK_OPTIONS = { parse: "none", unfurl_links: false, unfurl_media: false };
const LINK_TEXT = "Open in Mesh";
const SUPPRESS_EMBEDS = 4;
const DISCORD_OPTIONS = { allowed_mentions: { parse: [] }, flags: SUPPRESS_EMBEDS };

/** The request body. A notice's summary is as untrusted as its output: it quotes error messages. */
export function renderBody(format: Format, message: Message): object {
  switch (format) {
    case "json":
      return jsonBody(message);
    case "slack":
      return slackBody(message);
    case "discord":
      return { content: markdown(message, DISCORD_LENGTH), ...DISCORD_OPTIONS };
    case "teams":
      return teamsBody(message);
    case "mattermost":
      return { text: markdown(message, MATTERMOST_LENGTH) };
  }
}

/** Programs get the notice unchanged. Slack displays only `text`, and Discord only `content`. */
function jsonBody(message: Message): object {
  const { url } = message.notice;
  const link = (encode: Encode): string => (url === undefined ? "" : `\n<${encode(url)}>`);
  const text = (encode: Encode): string => {
    const length = DISCORD_LENGTH - codeBlock("").length - link(encode).length;
    return literal(summary(message, length, encode)) + link(encode);
  };
  return {
    ...message.notice,
    more: message.more,
    text: text(escapeSlack),
    content: text(String),
    ...SLACK_OPTIONS,
    ...DISCORD_OPTIONS,
  };
}

function slackBody(message: Message): object {
  const text = summary(message, SUMMARY_LENGTH, escapeSlack);
  const sections = [text, outputTail(message, SLACK_SECTION_LENGTH, escapeSlack)];
  const blocks = sections
    .filter((section) => section !== "")
    .map((text) => ({ type: "section", text: { type: "plain_text", text, emoji: false } }));
  const { url } = message.notice;
  const link = url && {
    type: "mrkdwn",
    text: `<${escapeSlack(url)}|${LINK_TEXT}>`,
    verbatim: true,
  };
  const links = link ? [{ type: "section", text: link }] : [];
  return { text, blocks: [...blocks, ...links], mrkdwn: false, ...SLACK_OPTIONS };
}

/** Uses `TextRun`, because a `TextBlock` is always parsed as Markdown. */
function teamsBody(message: Message): object {
  const runs = [
    { type: "TextRun", text: summary(message, SUMMARY_LENGTH), weight: "bolder" },
    { type: "TextRun", text: outputTail(message, TEAMS_OUTPUT_LENGTH), fontType: "monospace" },
  ];
  const body = runs
    .filter(({ text }) => text !== "")
    .map((run) => ({ type: "RichTextBlock", inlines: [run] }));
  const { url } = message.notice;
  const actions = url && { actions: [{ type: "Action.OpenUrl", title: LINK_TEXT, url }] };
  const content = { type: "AdaptiveCard", version: "1.2", body, ...actions };
  return {
    type: "message",
    attachments: [{ contentType: "application/vnd.microsoft.card.adaptive", content }],
  };
}

function markdown(message: Message, length: number): string {
  const { url } = message.notice;
  const link = url === undefined ? "" : `\n[${LINK_TEXT}](${url})`;
  const head = literal(summary(message, SUMMARY_LENGTH)) + link;
  const withOutput = (output: string): string => `${head}\n${codeBlock(output)}`;
  const output = outputTail(message, length - withOutput("").length);
  return output === "" ? head : withOutput(output);
}

const PROSE = /^\p{L}[\p{L}\p{N} .,:;/()'"=%?!…-]*$/u;
const LINK_OR_EMOJI = /[.:]\p{L}|(?<!\d):\S/u;

/** Backslash escapes differ between services, so anything but prose goes into a code block. */
function literal(text: string): string {
  return PROSE.test(text) && !LINK_OR_EMOJI.test(text) ? text : codeBlock(text);
}

function codeBlock(text: string): string {
  return ["```", text, "```"].join("\n");
}

type Encode = (character: string) => string;

function escapeSlack(text: string): string {
  return text.replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll(">", "&gt;");
}

function summary({ notice, more }: Message, length: number, encode: Encode = String): string {
  const suffix = more === 0 ? "" : ` (and ${more} more)`;
  const pieces = Array.from(neutralize(notice.message), encode);
  return truncate(pieces, length - suffix.length).join("") + suffix;
}

/** Keeps the end of the output, where the error usually is. */
function outputTail({ notice }: Message, length: number, encode: Encode = String): string {
  const pieces = Array.from(neutralize(notice.output ?? "").trimEnd(), encode);
  return truncate(pieces.reverse(), length).reverse().join("");
}

/** The leading pieces that fit. Cutting between pieces splits no surrogate pair or entity. */
function truncate(pieces: readonly string[], length: number): string[] {
  if (pieces.join("").length <= length) return [...pieces];
  const kept: string[] = [];
  let used = 0;
  for (const piece of pieces) {
    used += piece.length;
    if (used >= length) break;
    kept.push(piece);
  }
  return [...kept, "…"];
}

const UNPRINTABLE = /(?![\n\t])[\p{Cc}\p{Cs}\p{Bidi_Control}]/gu;
/** The start of a mention, tag, code fence, link or Adaptive Card function. */
const ACTIVE_SYNTAX = /[@<](?=\S)|`(?=`)|:(?=\/\/)|www(?=\.)|\](?=\()|\{(?=\{)/gi;

/** Breaks syntax with a zero-width space, since some of it is recognized even in a code block. */
function neutralize(text: string): string {
  return stripVTControlCharacters(text)
    .replace(/\r\n?/g, "\n")
    .replace(UNPRINTABLE, "")
    .replace(ACTIVE_SYNTAX, "$&\u200b");
}
