import type { MeshClient, ScheduleView } from "@mesh/protocol";

const PAGE = 1000;

/** Every schedule of the server, or of a namespace, however many there are. */
export async function allSchedules(
  client: MeshClient,
  namespace?: string,
): Promise<readonly ScheduleView[]> {
  const all: ScheduleView[] = [];
  for (let after: string | undefined; ;) {
    const page = await client.schedules({ namespace, after, limit: PAGE });
    all.push(...page);
    const last = page.at(-1);
    if (last === undefined || page.length < PAGE) return all;
    after = `${last.namespace}/${last.name}`;
  }
}
