import { randomUUID } from "node:crypto";
import { setMaxListeners } from "node:events";
import type { ReceiverResult } from "@mesh/protocol";
import type { Fleet } from "../model/fleet.ts";
import type { Notice } from "../model/notice.ts";
import type { Endpoint } from "../webhooks/receivers.ts";
import { post, type RequestLimits } from "../webhooks/request.ts";
import { linkTo } from "./links.ts";

/** Makes one attempt to notify each receiver, whatever its filters, without the queue. */
export function sendTest(
  { scheduler, settings }: Fleet,
  endpoints: readonly Endpoint[],
  limits: RequestLimits,
): Promise<readonly ReceiverResult[]> {
  setMaxListeners(endpoints.length, limits.stopping);
  const results = endpoints.map(async ({ receiver, label }): Promise<ReceiverResult> => {
    const notice: Notice = {
      id: randomUUID(),
      type: "test",
      message: "This is a test notification from Mesh.",
      namespace: "",
      schedule: "",
      ...linkTo(settings.publicUrl, {}),
    };
    const failure = await post(receiver, { notice, more: 0 }, scheduler.now(), limits);
    return {
      receiver: label,
      format: receiver.format ?? "json",
      isDelivered: failure === undefined,
      ...(failure && { reason: failure.reason }),
    };
  });
  return Promise.all(results);
}
