import { createHash, createHmac } from "node:crypto";

const PREFIX = "whsec_";

/** Whether this is a Standard Webhooks secret: the prefix, then 24 to 64 bytes in base64. */
export function isSigningSecret(secret: unknown): boolean {
  if (typeof secret !== "string") return false;
  const key = keyOf(secret);
  // Decoding skips invalid characters, which only a round trip reveals.
  return key.length >= 24 && key.length <= 64 && PREFIX + key.toString("base64") === secret;
}

/** The Standard Webhooks headers of one attempt, with a signature for each secret. */
export function signatureHeaders(
  secrets: readonly string[],
  attempt: { readonly id: string; readonly sentAt: number; readonly body: string },
): Record<string, string> {
  const id = headerId(attempt.id);
  const timestamp = String(Math.floor(attempt.sentAt / 1000));
  const signatures = secrets.map((secret) => {
    const hmac = createHmac("sha256", keyOf(secret)).update(`${id}.${timestamp}.${attempt.body}`);
    return `v1,${hmac.digest("base64")}`;
  });
  return {
    "webhook-id": id,
    "webhook-timestamp": timestamp,
    "webhook-signature": signatures.join(" "),
  };
}

/** An id must be valid in a header, and free of the period that separates the signed parts. */
function headerId(id: string): string {
  return /[^!-~]|\./.test(id) ? createHash("sha256").update(id).digest("hex") : id;
}

function keyOf(secret: string): Buffer {
  return Buffer.from(secret.slice(PREFIX.length), "base64");
}
