/** The files that a browser requests: the document, `page.js` and `page.css`, from the build. */

/** @deprecated Import these types from `@mesh/views`. */
export type {
  About,
  At,
  Attempt,
  Attention,
  ContainerStrip,
  JobPage,
  JobRow,
  JobStatus,
  Mark,
  Pause,
  RunRow,
  ScheduleRow,
  Strips,
} from "@mesh/views";
export { document, script, style } from "../dist/texts.ts";
