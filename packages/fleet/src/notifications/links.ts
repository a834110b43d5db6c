import type { Notice } from "../model/notice.ts";

type Subject = Partial<Pick<Notice, "namespace" | "schedule" | "run" | "node" | "container">>;

/**
 * The `url` field of a notice: the dashboard's page of its run, schedule or node, or else the first
 * page, which lists the problems. Empty if the server does not know its address.
 */
export function linkTo(publicUrl: string | undefined, subject: Subject): Pick<Notice, "url"> {
  if (publicUrl === undefined) return {};
  const { origin, pathname } = new URL(publicUrl);
  const route = routeOf(subject).map(encodeURIComponent).join("/");
  // The dashboard's relative requests need the final slash.
  const path = `${pathname.replace(/\/+$/, "")}/#/${route}`;
  // These characters would end the link in Markdown or in Slack.
  const encoded = path.replace(/[()|]/g, (one) => `%${one.charCodeAt(0).toString(16)}`);
  return { url: origin + encoded };
}

function routeOf({ namespace = "", schedule, run, node, container }: Subject): readonly string[] {
  if (run) return ["jobs", namespace, run];
  if (schedule) return ["schedules", namespace, schedule];
  return node && !container ? ["nodes"] : ["schedules"];
}
