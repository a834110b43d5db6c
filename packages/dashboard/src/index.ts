/** What a browser asks for: the document, `page.js` and `page.css`. The build makes them. */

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
