// Reading and writing the table of claims. A test counts for a claim if the table lists it, or if
// its title has the claim's id, as in `[C31-35]`.
const idPattern = /\b(?:A53|C31)-\d+\b/g;
const titleIds = /\[((?:A53|C31)-\d+)\]/g;
const row = /^\| ((?:A53|C31)-\d+) \| (.*) \|$/;
const testRow = /^\| (\S+\.test\.ts) \| (.*) \| (.*) \|$/gm;

/**
 * The claims of a table with the columns id, claim, test, rules, where, in its order. Each has
 * the tests `listed` for it in a table with the columns file, title, claims.
 */
export function parseClaims(markdown) {
  const testRows = [...markdown.matchAll(testRow)];
  return markdown.split("\n").flatMap((line) => {
    const match = row.exec(line);
    if (match === null) return [];
    const [claim, test, rules, where] = match[2].split(" | ");
    const listed = testRows.flatMap(([, path, title, ids]) =>
      ids.split(", ").includes(match[1]) ? [{ path, title }] : [],
    );
    return [{ id: match[1], claim, test, rules, where: where.split(", "), listed }];
  });
}

/** The ids in a text that no claim has; `[C31-35]` in a title, or plain in a table. */
export function unknownIds(claims, text) {
  const known = new Set(claims.map(({ id }) => id));
  const found = new Set(text.match(idPattern) ?? []);
  return [...found].filter((id) => !known.has(id)).sort();
}

/** The listed tests whose title is no longer in their file; `read` returns a file's source. */
export function lostTests(claims, read) {
  return claims.flatMap(({ id, listed }) =>
    listed
      .filter(({ path, title }) => !read(path).includes(`"${title}"`))
      .map((test) => ({ id, ...test })),
  );
}

/** Matches a title as it is reported, after `each` has filled in `%s` or `$name`. */
function titlePattern(title) {
  const literals = title.split(/%[sdij]|\$\w+/);
  return new RegExp(literals.map((text) => text.replace(/\W/g, "\\$&")).join(".*"));
}

/** The workspace of a test file. Never "docs": no test verifies what the manual says. */
export function partOf(path) {
  return /^(?:packages|apps)\/([^/]+)\//.exec(path)?.[1] ?? "scripts";
}

/**
 * For each claim the files with a passed test for it, and the parts that its `where` column
 * asks for and none of them stands in.
 */
export function shownBy(claims, tests) {
  const files = new Map(claims.map(({ id }) => [id, new Set()]));
  for (const { path, title } of tests) {
    for (const [, id] of title.matchAll(titleIds)) files.get(id)?.add(path);
  }
  for (const { id, listed } of claims) {
    for (const { path, title } of listed) {
      const pattern = titlePattern(title);
      const hasPassed = tests.some((test) => test.path === path && pattern.test(test.title));
      if (hasPassed) files.get(id).add(path);
    }
  }
  return new Map(
    claims.map(({ id, where }) => {
      const paths = [...files.get(id)].sort();
      const parts = new Set(paths.map(partOf));
      return [id, { tests: paths, missing: where.filter((part) => !parts.has(part)) }];
    }),
  );
}

/** What passing tests establish about a claim; the report's introduction explains each status. */
export function statusOf({ where }, { tests, missing }) {
  if (where.every((part) => part === "docs")) return "manual only";
  if (tests.length === 0) return "untested";
  if (missing.some((part) => part !== "docs")) return "partly tested";
  return where.includes("docs") ? "tested except manual" : "tested";
}

/** The report: its introduction, then one row for each claim. */
export function renderDocument(introduction, claims, shown) {
  const lines = claims.map((claim) => {
    const result = shown.get(claim.id);
    const links = result.tests.map((path) => `[${path}](../${path})`).join("<br>");
    const status = statusOf(claim, result);
    const cells = [claim.id, claim.claim, status, result.missing.join(", "), claim.rules, links];
    return `| ${cells.join(" | ")} |`;
  });
  const head = ["| id | claim | status | no test in | rules | tests |", `|${" --- |".repeat(6)}`];
  return `${introduction}\n${[...head, ...lines].join("\n")}\n`;
}
