import { expect, it } from "vitest";
import { linkTo } from "../../src/notifications/links.ts";

it.each([
  ["https://a.org", { namespace: "n", schedule: "s", run: "r" }, "https://a.org/#/jobs/n/r"],
  ["https://a.org/m", { namespace: "n", schedule: "s" }, "https://a.org/m/#/schedules/n/s"],
  ["https://a.org/m/", { node: "x" }, "https://a.org/m/#/nodes"],
  ["http://[::1]:1", { node: "x", container: "c" }, "http://[::1]:1/#/schedules"],
  ["https://a.org/(a|b) c", {}, "https://a.org/%28a%7cb%29%20c/#/schedules"],
  [undefined, { namespace: "n", run: "r" }, undefined],
])("a server at %s links %j to %s", (publicUrl, subject, url) => {
  expect(linkTo(publicUrl, subject).url).toBe(url);
});
