import { randomUUID } from "node:crypto";
import { setMaxListeners } from "node:events";
import type { ReceiverResult } from "@mesh/protocol";
import type { Fleet } from "../model/fleet.ts";
import type { Notice } from "../model/notice.ts";
import type { Endpoint } from "../webhooks/receivers.ts";
import { post, type RequestLimits } from "../webhooks/request.ts";
import { markWorking } from "./delivery.ts";
import { linkTo } from "./links.ts";

/** Makes one attempt to notify each receiver, whatever its filters, without the queue. */
export function sendTest(
  fleet: Fleet,
  endpoints: readonly Endpoint[],
  limits: RequestLimits,
): Promise<readonly ReceiverResult[]> {
  const { scheduler, settings } = fleet;
  // One more listener is the heartbeat's.
  setMaxListeners(endpoints.length + 1, limits.stopping);
  const results = endpoints.map(async (endpoint): Promise<ReceiverResult> => {
    const { receiver, label } = endpoint;
    const notice: Notice = {
      id: randomUUID(),
      type: "test",
      message: "This is a test notification from Mesh.",
      namespace: "",
      schedule: "",
      ...linkTo(settings.publicUrl, {}),
    };
    const failure = await post(receiver, { notice, more: 0 }, scheduler.now(), limits);
    if (failure === undefined) await markWorking(fleet, endpoint);
    return {
      receiver: label,
      format: receiver.format,
      isDelivered: failure === undefined,
      ...(failure && { reason: failure.reason }),
    };
  });
  return Promise.all(results);
}
