import { createHash } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { defineConfig, type Options } from "tsup";

const script: Options = {
  format: ["iife"],
  platform: "browser",
  target: "es2025",
  noExternal: [/./],
  minify: true,
  dts: false,
  splitting: false,
  outDir: "dist",
  outExtension: () => ({ js: ".js" }),
  esbuildOptions(options) {
    options.jsx = "automatic";
    options.jsxImportSource = "preact";
    options.legalComments = "none";
  },
};

/** The texts that a server sends, as a source, so that they go into its own build. */
function writeTexts(): void {
  const texts = {
    document: readFileSync("src/index.html", "utf8"),
    script: readFileSync("dist/page.js", "utf8"),
    style: readFileSync("dist/page.css", "utf8"),
  };
  const lines = Object.entries(texts).map(
    ([name, text]) => `export const ${name}: string = ${JSON.stringify(text)};\n`,
  );
  writeFileSync("dist/texts.ts", lines.join(""));
}

/** "Try an expression" as one file for the documentation. It may ask for nothing else. */
function writeTryPage(): void {
  const script = readFileSync("dist/try-page.js", "utf8").replaceAll("</script", "<\\/script");
  const style = readFileSync("dist/try-page.css", "utf8");
  const only = (text: string) => `'sha256-${createHash("sha256").update(text).digest("base64")}'`;
  const policy = `script-src ${only(script)}; style-src ${only(style)}`;
  const html = `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; ${policy}">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>Try a cron expression</title>
<style>${style}</style>
</head>
<body>
<noscript>This page needs JavaScript.</noscript>
<script>${script}</script>
</body>
</html>
`;
  writeFileSync("dist/try-an-expression.html", html);
}

export default defineConfig({
  ...script,
  clean: true,
  entry: { page: "src/main.tsx", "try-page": "src/playground/standalone.tsx" },
  onSuccess: async () => {
    writeTexts();
    writeTryPage();
  },
});
