import { slug } from "github-slugger";
import { defineConfig, type MarkdownRenderer } from "vitepress";
import { base } from "./hosting.ts";
import { copyLinkedFiles, linkApiPages, publicDir, rewriteFileLinks } from "./linked-files.ts";
import { readPages } from "./markdown.ts";
import { buildSidebar } from "./sidebar.ts";

const pages = readPages("docs/");
copyLinkedFiles(pages);

export default defineConfig({
  base,
  title: "Mesh",
  description: "Background Jobs and cron schedules for Node.js, on PostgreSQL or SQLite.",
  head: [["link", { rel: "icon", href: "data:," }]],
  metaChunk: true,
  // `npm run links` checks the built site instead, including anchors and copied files.
  ignoreDeadLinks: true,
  vite: { publicDir, build: { chunkSizeWarningLimit: 2000 } },
  markdown: {
    // Anchors and braces mean the same here as on a git host.
    anchor: { slugify: (heading) => slug(heading) },
    attrs: { disable: true },
    config: (markdown) =>
      markdown.use(linkApiPages).use(rewriteFileLinks).use(renderDiagrams).use(escapePlaceholders),
  },
  themeConfig: {
    nav: [
      { text: "Packages", link: "/pure/", activeMatch: "^/pure/" },
      { text: "Library", link: "/library/quickstart", activeMatch: "^/library/" },
      { text: "Fleet", link: "/fleet/quickstart", activeMatch: "^/fleet/" },
      { text: "API", link: "/reference/api/", activeMatch: "^/reference/api/" },
      // A target keeps the client-side router from treating the tester as one of its pages.
      { text: "Cron tester", link: "/try-an-expression.html", target: "_blank" },
      { text: "Limits", link: "/reference/limits" },
    ],
    sidebar: buildSidebar(pages),
    outline: [2, 3],
    search: {
      provider: "local",
      options: {
        // One result for each API symbol, instead of one for each "Parameters" and "Returns".
        _render: (source, env, markdown) =>
          markdown.render(
            source.replace(/^#{4,} (Parameters|Type Parameters|Returns|Properties|Example)$/gm, ""),
            env,
          ),
        miniSearch: {
          searchOptions: {
            combineWith: "AND",
            boostDocument: (id: string) => (/\/(internals|generated)\//.test(id) ? 0.4 : 1),
          },
        },
      },
    },
  },
});

function renderDiagrams(markdown: MarkdownRenderer): void {
  markdown.core.ruler.push("diagrams", ({ tokens }) => {
    for (const token of tokens.filter(({ info }) => info === "mermaid")) {
      token.type = "html_block";
      token.content = `<MermaidDiagram source="${markdown.utils.escapeHtml(token.content)}" />`;
    }
  });
}

/** Quoted messages contain placeholders such as `<digest>`, which Vue would read as open tags. */
function escapePlaceholders(markdown: MarkdownRenderer): void {
  markdown.core.ruler.push("placeholders", ({ tokens }) => {
    for (const { content, children } of tokens) {
      for (const token of (children ?? []).filter(({ type }) => type === "html_inline")) {
        const name = /^<(?!br>)([\w-]+)>$/.exec(token.content)?.[1];
        if (name !== undefined && !content.includes(`</${name}>`)) token.type = "text";
      }
    }
  });
}
