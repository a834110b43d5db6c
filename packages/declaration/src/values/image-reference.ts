import { type ParseResult, quote } from "@mesh/input";
import { unwrap } from "../model/errors.ts";
import { type Fault, toDiagnostic } from "../model/finding.ts";
import type { Reading } from "./quantity.ts";

/** The parts of a container image's name. */
export interface ImageReference {
  /** Host name and port of the registry, in lower case. Absent in a short name like `busybox`. */
  readonly registry?: string;
  readonly repository: string;
  readonly tag?: string;
  /** `sha256:` and 64 lower-case hexadecimal digits. */
  readonly digest?: string;
  /** The full name: registry, path, and the digest if there is one, else the tag or `latest`. */
  readonly canonical: string;
}

const MAX_TEXT = 1024;
const MAX_NAME = 255;
const COMPONENT = /^[a-z0-9]+(?:(?:\.|_|__|-+)[a-z0-9]+)*$/;
const HOST_PART = "[A-Za-z0-9](?:[A-Za-z0-9-]*[A-Za-z0-9])?";
const REGISTRY = new RegExp(`^${HOST_PART}(?:\\.${HOST_PART})*(?::[0-9]{1,5})?$`);
const TAG = /^[A-Za-z0-9_][A-Za-z0-9_.-]{0,127}$/;
const TRANSPORTS = "dir|oci|oci-archive|docker-archive|docker-daemon|containers-storage|sif|ostree";
const SCHEME = new RegExp(`^(?:[A-Za-z][A-Za-z0-9+.-]*://|(?:${TRANSPORTS}):)`);
const EXAMPLE = "registry.example.com/team/app@sha256:<64 hexadecimal digits>";

/**
 * The parts of an image's name, written as `[registry[:port]/]path[:tag][@sha256:<64 hex>]`.
 * The digest is optional here. In a module it is required.
 * Throws a `DeclarationError` with one of the `image.*` codes.
 */
export function parseImageReference(text: string): ImageReference {
  return unwrap(safeParseImageReference(text));
}

/** Like `parseImageReference`, but returns the problem and does not throw it. */
export function safeParseImageReference(text: string): ParseResult<ImageReference> {
  const { value, fault } = readImageReference(text);
  if (fault === undefined) return { ok: true, value, warnings: [] };
  return { ok: false, diagnostics: [toDiagnostic({ ...fault, path: [] })] };
}

export function readImageReference(text: string): Reading<ImageReference> {
  const early = refuseEarly(text);
  if (early !== undefined) return { fault: early };
  const at = text.indexOf("@");
  const name = at < 0 ? text : text.slice(0, at);
  if (at >= 0) {
    const rest = text.slice(at + 1);
    if (rest.includes("/")) {
      const message = "the image has a user name or password in it";
      const help = "remove it: credentials belong in the host's own file";
      return { fault: bad("image.credentials", message, name, help) };
    }
    const fault = digestFault(rest);
    if (fault !== undefined) return { fault };
  }
  return readName(text, name, at < 0 ? undefined : text.slice(at + 1));
}

function bad(code: string, message: string, found: string, help: string): Fault {
  return { code, message, found: quote(found), help };
}

function refuseEarly(text: string): Fault | undefined {
  if (text === "") {
    return bad("shape.empty", "the image is empty", text, `write it as ${EXAMPLE}`);
  }
  if (/\s/.test(text)) {
    return bad("image.whitespace", "the image contains whitespace", text, "remove it");
  }
  if (text.length > MAX_TEXT) {
    return bad(
      "image.too-long",
      "the image's name is too long",
      text,
      "use at most 255 characters",
    );
  }
  if (text.includes("$")) {
    const help = "write the full name: variables are not expanded in a manifest";
    return bad("image.variable", "the image contains a variable", text, help);
  }
  if (SCHEME.test(text)) {
    const message = "an image cannot begin with a transport such as docker://";
    return bad("image.scheme", message, text, `write it as ${EXAMPLE}`);
  }
  return undefined;
}

function digestFault(digest: string): Fault | undefined {
  const colon = digest.indexOf(":");
  const algorithm = digest.slice(0, Math.max(colon, 0));
  const encoded = digest.slice(colon + 1);
  if (!/^[A-Za-z0-9]+(?:[+._-][A-Za-z0-9]+)*$/.test(algorithm) || /[:@]/.test(encoded)) {
    const help = "write the digest as @sha256: and 64 hexadecimal digits";
    return bad("image.digest-syntax", "the text after @ is not a digest", digest, help);
  }
  if (algorithm !== "sha256") {
    const help = "pin the image by its sha256 digest";
    return {
      ...bad("image.digest-algorithm", "this kind of digest is not supported", algorithm, help),
      allowed: ["sha256"],
    };
  }
  if (!/^[0-9a-f]{64}$/.test(encoded)) {
    const message = "a sha256 digest must have 64 lower-case hexadecimal digits";
    const found = `${encoded.length} characters`;
    return { code: "image.digest-encoding", message, found, help: "copy the digest again" };
  }
  return undefined;
}

function readName(text: string, name: string, digest: string | undefined): Reading<ImageReference> {
  const slash = name.indexOf("/");
  const first = name.slice(0, Math.max(slash, 0));
  const hasRegistry = slash > 0 && (/[.:]/.test(first) || first === "localhost");
  const registry = hasRegistry ? first.toLowerCase() : undefined;
  const remainder = hasRegistry ? name.slice(slash + 1) : name;
  const colon = remainder.lastIndexOf(":");
  const tagged = colon >= 0 && !remainder.includes("/", colon);
  const repository = tagged ? remainder.slice(0, colon) : remainder;
  const tag = tagged ? remainder.slice(colon + 1) : undefined;
  const fault = nameFault(text, hasRegistry ? first : undefined, repository, tag);
  if (fault !== undefined) return { fault };
  const qualified = qualify(registry, repository);
  if (qualified.length > MAX_NAME) {
    const found = `${qualified.length} characters`;
    const help = "use at most 255 characters, including the registry";
    const message = "the image's name is too long";
    return { fault: { code: "image.too-long", message, found, help } };
  }
  return {
    value: {
      ...(registry === undefined ? {} : { registry }),
      repository,
      ...(tag === undefined ? {} : { tag }),
      ...(digest === undefined ? {} : { digest }),
      canonical:
        digest === undefined ? `${qualified}:${tag ?? "latest"}` : `${qualified}@${digest}`,
    },
  };
}

function nameFault(
  text: string,
  registry: string | undefined,
  repository: string,
  tag: string | undefined,
): Fault | undefined {
  if (registry !== undefined && !REGISTRY.test(registry)) {
    const help = "a registry is a host name, an IPv4 address or localhost, with an optional port";
    return bad("image.name", "the registry is not a host name", registry, help);
  }
  if (/[A-Z]/.test(repository)) {
    const help = `write ${repository.toLowerCase()}`;
    return bad("image.uppercase", "an image's name must be in lower case", repository, help);
  }
  if (registry === undefined && /^[0-9a-f]{64}$/.test(repository)) {
    const help = "write the image's name with its digest: name@sha256:<digest>";
    return bad("image.id-not-name", "this is the id of an image, not its name", repository, help);
  }
  if (!repository.split("/").every((component) => COMPONENT.test(component))) {
    const rule = "use lower-case letters and digits, with . _ __ or - between them";
    const help = `in each part between slashes, ${rule}`;
    return bad("image.name", "this is not a valid image name", text, help);
  }
  if (tag !== undefined && !TAG.test(tag)) {
    const help = "use 1 to 128 letters, digits, _ . and -, and do not begin with . or -";
    return bad("image.tag", "the tag is not valid", tag, help);
  }
  return undefined;
}

function qualify(registry: string | undefined, repository: string): string {
  if (registry !== undefined && registry !== "docker.io" && registry !== "index.docker.io") {
    return `${registry}/${repository}`;
  }
  return `docker.io/${repository.includes("/") ? repository : `library/${repository}`}`;
}
