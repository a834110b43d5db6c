import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { FORMATS, type Format, renderBody } from "../../src/webhooks/formats.ts";

function render(format: Format, message: string, output?: string, more = 0, url?: string) {
  const notice = {
    id: "1",
    type: "failed",
    namespace: "n",
    schedule: "s",
    message,
    output,
    url,
  } as const;
  return JSON.parse(JSON.stringify(renderBody(format, { notice, more })));
}

/** The strings that a chat service displays. */
function displayed(value: unknown): string[] {
  if (typeof value !== "object" || value === null) return [];
  return Object.entries(value).flatMap(([key, inner]) =>
    typeof inner === "string" && /^(text|content)$/.test(key) ? [inner] : displayed(inner),
  );
}

const MENTIONS = ["@everyone", "@\0here", "<!channel>", "<@U1>", "<at>all</at>"];
const MARKUP = ["**a**", "_a_", "~~a~~", "||a||", "`a`", "\n# a", ":smile:", "example.org"];
const LINKS = ["[a](b)", "https://example.org", "www.example.org", "{{DATE(0)}}"];
const AWKWARD = ["`", "```", "`\u001b[0m`", "\r", "&", "😀", "\ud83d", "語", "\u202e", '"'];
const untrusted = fc
  .tuple(
    fc.array(fc.constantFrom(...MENTIONS, ...MARKUP, ...LINKS, ...AWKWARD), { maxLength: 5 }),
    fc.constantFrom(1, 300, 2100),
  )
  .map(([parts, times]) => parts.join("").repeat(times));
const LIMITS = { json: 2000, slack: 3000, discord: 2000, teams: 3000, mattermost: 4000 };

describe("webhook formats", () => {
  it.each(FORMATS)(
    "%s displays any text within its limit, without mentions or links",
    async (format) => {
      const property = fc.property(untrusted, untrusted, (message, output) => {
        const texts = displayed(render(format, `Failed: ${message}`, output, 7));
        expect(texts[0]).toContain("(and 7 more)");
        for (const text of texts) {
          expect(text).not.toBe("");
          expect(text.length).toBeLessThanOrEqual(LIMITS[format]);
          expect(text).not.toMatch(/@\w|<[!@a]|:\/\/|www\.|\]\(|\{\{|\p{Cs}|\u202e/u);
          if (format === "slack") expect(text).not.toMatch(/[<>]|&(?!amp;|lt;|gt;)/);
          if (format === "slack" || format === "teams") continue;
          expect(text.replace(/^```\n.*?```/gms, "")).not.toMatch(/[*_~|`#]|example|smile/);
        }
      });
      await fc.assert(property, { numRuns: 40 });
    },
  );

  const URL_ = "https://example.org/a&b/#/jobs/n/r";
  const ESCAPED = URL_.replace("&", "&amp;");
  it.each([
    ["json", `\\n<${ESCAPED}>","content"`],
    ["json", `\\n<${URL_}>"`],
    ["slack", `{"type":"mrkdwn","text":"<${ESCAPED}|Open in Mesh>"`],
    ["discord", `\`\`\`\\n[Open in Mesh](${URL_})\\n\`\`\``],
    ["mattermost", `\`\`\`\\n[Open in Mesh](${URL_})\\n\`\`\``],
    ["teams", `{"type":"Action.OpenUrl","title":"Open in Mesh","url":"${URL_}"}`],
  ] as const)("%s has the link %s beside inert text of any length", (format, link) => {
    const long = "[a](https://job.example) ".repeat(400);
    const body = render(format, long, long, 0, URL_);
    expect(JSON.stringify(body)).toContain(link);
    for (const text of displayed(body)) {
      expect(text.length).toBeLessThanOrEqual(LIMITS[format]);
      expect(text).not.toContain("://job");
    }
  });

  it.each(MARKUP)("a summary with %j becomes a code block", (markup) => {
    const block = `\`\`\`\nFailed: ${markup}\n\`\`\``;
    expect(render("json", `Failed: ${markup}`)).toMatchObject({ text: block, content: block });
  });

  it("json keeps the data fields unchanged", () => {
    const raw = "<!channel> @everyone".repeat(500);
    expect(render("json", raw, raw)).toMatchObject({ message: raw, output: raw });
  });

  it("slack gets plain-text sections", () => {
    expect(render("slack", "Failed", "a < b")).toMatchObject({
      text: "Failed",
      mrkdwn: false,
      blocks: [
        { type: "section", text: { type: "plain_text", text: "Failed" } },
        { type: "section", text: { type: "plain_text", text: "a &lt; b" } },
      ],
    });
  });

  it("discord gets the end of a long output", () => {
    expect(render("discord", "Failed", `${"x".repeat(5000)}\ndisk full`)).toEqual({
      content: expect.stringMatching(/^Failed\n```\n…x{1974}\ndisk full\n```$/),
      allowed_mentions: { parse: [] },
      flags: 4,
    });
  });

  it("mattermost gets only text, without terminal colors", () => {
    const body = render("mattermost", "Failed", "\u001b[31mred\u001b[0m");
    expect(body).toEqual({ text: "Failed\n```\nred\n```" });
  });

  it("teams gets a card of text runs below 14 KB", () => {
    const body = render("teams", "語".repeat(20_000), "語".repeat(20_000));
    const block = { type: "RichTextBlock", inlines: [{ type: "TextRun" }] };
    expect(body).toMatchObject({
      type: "message",
      attachments: [{ content: { type: "AdaptiveCard", body: [block, block] } }],
    });
    expect(Buffer.byteLength(JSON.stringify(body))).toBeLessThan(14_000);
  });
});
