/** What a browser asks for: the document, `page.js` and `page.css`. The build makes them. */
export { document, script, style } from "../dist/texts.ts";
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
} from "./api/data.ts";
