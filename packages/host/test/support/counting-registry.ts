import { createHash } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { gzipSync } from "node:zlib";
import { onTestFinished } from "vitest";
import { archiveOf } from "../../src/engine/docker/tar.ts";

export const LOGIN = { username: "atlas", password: "s3cret" };
const BASIC = `Basic ${Buffer.from(`${LOGIN.username}:${LOGIN.password}`).toString("base64")}`;
const OCI = "application/vnd.oci.image";

const digestOf = (body: Buffer): string =>
  `sha256:${createHash("sha256").update(body).digest("hex")}`;

/**
 * A registry on loopback with one multi-platform image, behind `LOGIN`. With `Bearer`, it hands out
 * tokens as Docker Hub does. It records the method of each authorized request for a manifest.
 */
export async function countingRegistry(scheme: "Basic" | "Bearer" = "Bearer") {
  const stored = new Map<string, { mediaType: string; body: Buffer }>();
  const store = (mediaType: string, content: object) => {
    const body = Buffer.isBuffer(content) ? content : Buffer.from(JSON.stringify(content));
    stored.set(digestOf(body), { mediaType, body });
    return { mediaType, digest: digestOf(body), size: body.length };
  };
  let latest = "";
  const methods: string[] = [];
  const server = createServer(({ url = "", method = "", headers }, response) => {
    const scope = "repository:acme/app:pull";
    if (url.startsWith("/token?")) {
      const isValid = headers.authorization === BASIC && decodeURIComponent(url).includes(scope);
      return response.writeHead(isValid ? 200 : 401).end('{"token":"granted"}');
    }
    if (headers.authorization !== (scheme === "Basic" ? BASIC : "Bearer granted")) {
      const challenge = `${scheme} realm="http://${headers.host}/token",service="s",scope="${scope}"`;
      return response.writeHead(401, { "www-authenticate": challenge }).end();
    }
    if (url.includes("/manifests/")) methods.push(method);
    const digest = url.endsWith("/latest") ? latest : (url.split("/").at(-1) ?? "");
    const found = stored.get(digest);
    if (found === undefined) return response.writeHead(url === "/v2/" ? 200 : 404).end();
    const { mediaType, body } = found;
    const about = { "content-type": mediaType, "content-length": body.length };
    return response.writeHead(200, { ...about, "docker-content-digest": digest }).end(body);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const close = () => server.close().closeAllConnections();
  onTestFinished(close);
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  return {
    address,
    image: `${address}/acme/app:latest`,
    close,
    /** Returns the methods since the last call. */
    takeMethods: () => methods.splice(0),
    /** Moves the tag, and returns its digest. A `note` changes only the list of platforms. */
    push(version: string, note = ""): string {
      const platform = { os: "linux", architecture: process.arch.replace("x64", "amd64") };
      const layer = archiveOf({ version });
      const rootfs = { type: "layers", diff_ids: [digestOf(layer)] };
      const config = store(`${OCI}.config.v1+json`, { ...platform, rootfs, config: {} });
      const layers = [store(`${OCI}.layer.v1.tar+gzip`, gzipSync(layer))];
      const document = (kind: string, fields: object) => {
        const mediaType = `${OCI}.${kind}.v1+json`;
        return store(mediaType, { schemaVersion: 2, mediaType, ...fields });
      };
      const manifests = [{ ...document("manifest", { config, layers }), platform }];
      latest = document("index", { manifests, annotations: { note } }).digest;
      return latest;
    },
  };
}
