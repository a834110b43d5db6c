/** The files that a browser requests: the document, `page.js` and `page.css`, from the build. */

export { document, script, style } from "../dist/texts.ts";
