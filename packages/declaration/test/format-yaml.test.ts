import { describe, expect, it } from "vitest";
import { parse } from "yaml";
import { formatYaml } from "../src/yaml.ts";

describe("formatYaml", () => {
  // PyYAML, Go or Ruby misreads each of these without quotes, although `yaml` may not.
  it.each([
    ..."00:01:30.500 0X1F -0x1f 0_x1F 0O17 -0o17 0B1 0b-1 0x_ 1_0.5 1_0e3 -_1 1,000".split(" "),
    ...". e3 .iNf tRue nULL = << 2027-1-3".split(" "),
    "a\tb",
    "a\u00a0",
  ])("quotes %j as a key and as a value", (text) => {
    const quoted = JSON.stringify(text);
    expect(formatYaml({ [text]: text })).toBe(`${quoted}: ${quoted}\n`);
  });

  it.each("500m 1.5Gi 1.2.3 127.0.0.1 1000:1000 -e --rm ./run .. 30s 0bad".split(" "))(
    "leaves %j without quotes",
    (text) => expect(formatYaml([text])).toBe(`- ${text}\n`),
  );

  it("writes a script as a block, with its tabs and empty lines", () => {
    expect(formatYaml(["a:\n\tb\n\nc\n"])).toBe("- |\n  a:\n  \tb\n\n  c\n");
  });

  it("keeps a line of one space", () => {
    const script = "select count(*) from visits;\n \nselect count(*) from pages;\n";
    expect(parse(formatYaml({ script }))).toEqual({ script });
  });

  it("escapes the noncharacters that YAML forbids", () => {
    expect(formatYaml(["\uffff"])).toBe('- "\\uffff"\n');
  });
});
