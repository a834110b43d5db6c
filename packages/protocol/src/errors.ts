import type { ErrorAnswer } from "./views.ts";

const apiBrand = Symbol.for("@mesh/protocol/ApiError");
const linkBrand = Symbol.for("@mesh/protocol/LinkError");

/**
 * The error for a request that the server has refused. `status` is the HTTP status, and `error` is
 * what the server has sent: code, message, help and diagnostics. For status 401, message and help
 * say whether a token was given at all, which only this side knows.
 */
export class ApiError extends Error {
  readonly [apiBrand] = true;
  readonly status: number;
  readonly error: ErrorAnswer["error"];

  constructor(status: number, error: ErrorAnswer["error"]) {
    super(error.message);
    this.name = "ApiError";
    this.status = status;
    this.error = error;
  }

  toJSON(): { name: string; status: number } & ErrorAnswer {
    return { name: this.name, status: this.status, error: this.error };
  }
}

export type LinkErrorCode =
  | "link.refused"
  | "link.unknown-name"
  | "link.unreachable"
  | "link.untrusted-certificate"
  | "link.certificate-name"
  | "link.certificate-date"
  | "link.no-tls"
  | "link.closed"
  | "link.answer";

/**
 * The error if `baseUrl` gives no valid response. `code` says what is wrong, `help` what to
 * change, and `cause` is the original error.
 */
export class LinkError extends Error {
  readonly [linkBrand] = true;
  readonly code: LinkErrorCode;
  readonly baseUrl: string;
  readonly help: string;

  constructor(baseUrl: string, cause: unknown) {
    const reasons = reasonsOf(cause);
    const failure = failures.find(({ signs }) => reasons.some((reason) => signs?.test(reason)));
    const { code, text, help, helpWithTls = help }: LinkFailure = failure ?? noResponse;
    super(
      text.replace("URL", () => baseUrl).replace("REASON", () => reasons.at(-1) ?? ""),
      {
        cause,
      },
    );
    this.name = "LinkError";
    this.code = code;
    this.baseUrl = baseUrl;
    this.help = /^https:/i.test(baseUrl) ? helpWithTls : help;
  }

  toJSON(): { name: string; code: string; baseUrl: string; message: string; help: string } {
    const { name, code, baseUrl, message, help } = this;
    return { name, code, baseUrl, message, help };
  }
}

interface LinkFailure {
  readonly code: LinkErrorCode;
  /** Codes and messages of the platform. */
  readonly signs?: RegExp;
  readonly text: string;
  readonly help: string;
  /** In place of `help` if the address begins with https://. */
  readonly helpWithTls?: string;
}

const failures: readonly LinkFailure[] = [
  {
    code: "link.refused",
    signs: /ECONNREFUSED/,
    text: "connection refused at URL",
    help: "start the server there, or set MESH_SERVER to its address",
  },
  {
    code: "link.unknown-name",
    signs: /ENOTFOUND|EAI_AGAIN/,
    text: "cannot resolve the host name in URL",
    help: "check the address in MESH_SERVER",
  },
  {
    code: "link.unreachable",
    signs: /EHOSTUNREACH|ENETUNREACH|ETIMEDOUT|CONNECT_TIMEOUT/,
    text: "URL cannot be reached from here",
    help: "check the address in MESH_SERVER, and the network and firewalls on the way",
  },
  {
    code: "link.certificate-name",
    signs: /ERR_TLS_CERT_ALTNAME_INVALID/,
    text: "the certificate of URL is for another name: REASON",
    help: "set MESH_SERVER to an address with a name that the certificate has",
  },
  {
    code: "link.certificate-date",
    signs: /CERT_HAS_EXPIRED|CERT_NOT_YET_VALID/,
    text: "the certificate of URL is not valid at present: REASON",
    help: "renew the server's certificate; if it is new, check the clock of this machine",
  },
  {
    code: "link.untrusted-certificate",
    signs: /SELF_SIGNED_CERT|UNABLE_TO_VERIFY_LEAF_SIGNATURE|UNABLE_TO_GET_ISSUER_CERT/,
    text: "the certificate of URL is not trusted here",
    help: "set NODE_EXTRA_CA_CERTS=/path/to/ca.pem to the issuing CA's certificate",
  },
  {
    code: "link.no-tls",
    signs: /ERR_SSL_WRONG_VERSION_NUMBER|ERR_SSL_PACKET_LENGTH_TOO_LONG/,
    text: "URL does not speak TLS",
    help: "begin the address in MESH_SERVER with http://",
  },
  {
    code: "link.closed",
    signs: /UND_ERR_SOCKET|ECONNRESET|HPE_INVALID_CONSTANT|plain HTTP/,
    text: "URL closed the connection without a response",
    help: "if the server speaks TLS, begin the address in MESH_SERVER with https://",
    helpWithTls: "the server may have stopped or restarted: try again",
  },
];

const noResponse: LinkFailure = {
  code: "link.answer",
  text: "no valid response from URL: REASON",
  help: "check that MESH_SERVER is the address of a Mesh server",
};

export function isApiError(error: unknown): error is ApiError {
  return typeof error === "object" && error !== null && apiBrand in error;
}

export function isLinkError(error: unknown): error is LinkError {
  return typeof error === "object" && error !== null && linkBrand in error;
}

export function linkError(baseUrl: string, cause: unknown): LinkError {
  return new LinkError(baseUrl, cause);
}

/** What a request had to show who sends it. */
export type Given = "no token" | "token" | "join token";

const unauthorized: Readonly<Record<Given, { readonly message: string; readonly help: string }>> = {
  "no token": {
    message: "the server needs a token, and none was given",
    help: "set MESH_TOKEN to the token",
  },
  token: {
    message: "the server rejected the token",
    help: "set MESH_TOKEN to a valid token",
  },
  "join token": {
    message: "the server rejected the join token",
    help: "set MESH_JOIN_TOKEN to a valid join token",
  },
};

/** The error for a refused request. One without a code, as from a proxy, has `http.status`. */
export function apiError(status: number, body: unknown, given: Given = "token"): ApiError {
  const error = (body as Partial<ErrorAnswer> | undefined)?.error;
  if (status === 401) {
    return new ApiError(status, { code: "auth.token", ...error, ...unauthorized[given] });
  }
  if (typeof error?.message === "string") {
    return new ApiError(status, { ...error, code: error.code ?? "http.status" });
  }
  return new ApiError(status, { code: "http.status", message: `the server answered ${status}` });
}

/**
 * The codes and messages of an error and its causes. The last is the innermost message, such as
 * "connection refused", which `fetch` hides behind "fetch failed".
 */
function reasonsOf(cause: unknown): readonly string[] {
  const codes: string[] = [];
  let [at, text] = [cause, ""];
  for (let depth = 0; depth < 8 && at !== undefined && at !== null; depth += 1) {
    const { message, code, cause: inner } = at as Readonly<Record<string, unknown>>;
    if (typeof code === "string") codes.push(code);
    text = typeof message === "string" && message !== "" ? message : String(code ?? at);
    at = inner;
  }
  return [...codes, text];
}
