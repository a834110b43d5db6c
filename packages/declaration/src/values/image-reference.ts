import { type ParseResult, quote } from "@mesh/input";
import { unwrap } from "../model/errors.ts";
import { type Problem, type Reading, toDiagnostic } from "../model/finding.ts";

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
  const { value, problem } = readImageReference(text);
  if (problem === undefined) return { ok: true, value, warnings: [] };
  return { ok: false, diagnostics: [toDiagnostic({ ...problem, path: [] })] };
}

export function readImageReference(text: string): Reading<ImageReference> {
  const early = refuseEarly(text);
  if (early !== undefined) return { problem: early };
  const at = text.indexOf("@");
  const name = at < 0 ? text : text.slice(0, at);
  if (at >= 0) {
    const rest = text.slice(at + 1);
    if (rest.includes("/")) {
      const message = "the image has a user name or password in it";
      const help = "remove it: credentials belong in the host's own file";
      return { problem: invalidValue("image.credentials", message, name, help) };
    }
    const problem = digestProblem(rest);
    if (problem !== undefined) return { problem };
  }
  return readName(text, name, at < 0 ? undefined : text.slice(at + 1));
}

function invalidValue(code: string, message: string, found: string, help: string): Problem {
  return { code, message, found: quote(found), help };
}

function refuseEarly(text: string): Problem | undefined {
  if (typeof text !== "string") {
    const help = `write it as ${EXAMPLE}`;
    return { code: "shape.type", message: "the image must be a string", found: quote(text), help };
  }
  if (text === "") {
    return invalidValue("shape.empty", "the image is empty", text, `write it as ${EXAMPLE}`);
  }
  if (/\s/.test(text)) {
    return invalidValue("image.whitespace", "the image contains whitespace", text, "remove it");
  }
  if (text.length > MAX_TEXT) {
    return invalidValue(
      "image.too-long",
      "the image's name is too long",
      text,
      "use at most 255 characters",
    );
  }
  if (text.includes("$")) {
    const help = "write the full name: variables are not expanded in a manifest";
    return invalidValue("image.variable", "the image contains a variable", text, help);
  }
  if (SCHEME.test(text)) {
    const message = "an image cannot begin with a transport such as docker://";
    return invalidValue("image.scheme", message, text, `write it as ${EXAMPLE}`);
  }
  return undefined;
}

function digestProblem(digest: string): Problem | undefined {
  const colon = digest.indexOf(":");
  const algorithm = digest.slice(0, Math.max(colon, 0));
  const encoded = digest.slice(colon + 1);
  if (!/^[A-Za-z0-9]+(?:[+._-][A-Za-z0-9]+)*$/.test(algorithm) || /[:@]/.test(encoded)) {
    const help = "write the digest as @sha256: and 64 hexadecimal digits";
    return invalidValue("image.digest-syntax", "the text after @ is not a digest", digest, help);
  }
  if (algorithm !== "sha256") {
    const help = "pin the image by its sha256 digest";
    return {
      ...invalidValue(
        "image.digest-algorithm",
        "this kind of digest is not supported",
        algorithm,
        help,
      ),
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
  const problem = nameProblem(text, hasRegistry ? first : undefined, repository, tag);
  if (problem !== undefined) return { problem };
  const qualified = qualify(registry, repository);
  if (qualified.length > MAX_NAME) {
    const found = `${qualified.length} characters`;
    const help = "use at most 255 characters, including the registry";
    const message = "the image's name is too long";
    return { problem: { code: "image.too-long", message, found, help } };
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

function nameProblem(
  text: string,
  registry: string | undefined,
  repository: string,
  tag: string | undefined,
): Problem | undefined {
  if (registry !== undefined && !REGISTRY.test(registry)) {
    const help = "a registry is a host name, an IPv4 address or localhost, with an optional port";
    return invalidValue("image.name", "the registry is not a host name", registry, help);
  }
  if (/[A-Z]/.test(repository)) {
    const help = `write ${repository.toLowerCase()}`;
    return invalidValue(
      "image.uppercase",
      "an image's name must be in lower case",
      repository,
      help,
    );
  }
  if (registry === undefined && /^[0-9a-f]{64}$/.test(repository)) {
    const help = "write the image's name with its digest: name@sha256:<digest>";
    return invalidValue(
      "image.id-not-name",
      "this is the id of an image, not its name",
      repository,
      help,
    );
  }
  if (!repository.split("/").every((component) => COMPONENT.test(component))) {
    const rule = "use lower-case letters and digits, with . _ __ or - between them";
    const help = `in each part between slashes, ${rule}`;
    return invalidValue("image.name", "this is not a valid image name", text, help);
  }
  if (tag !== undefined && !TAG.test(tag)) {
    const help = "use 1 to 128 letters, digits, _ . and -, and do not begin with . or -";
    return invalidValue("image.tag", "the tag is not valid", tag, help);
  }
  return undefined;
}

function qualify(registry: string | undefined, repository: string): string {
  if (registry !== undefined && registry !== "docker.io" && registry !== "index.docker.io") {
    return `${registry}/${repository}`;
  }
  return `docker.io/${repository.includes("/") ? repository : `library/${repository}`}`;
}
