import { expect } from "vitest";

export type Send = (path: string, init: RequestInit) => Response | Promise<Response>;

/** What Firefox and Safari accept when they open an address. Chromium adds image types. */
export const NAVIGATION = "text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8";

/** Several of these paths are also routes of a dashboard that is mounted further up. */
export const MOUNTS: readonly string[] = [
  "",
  "/admin/workers",
  "/api",
  "/api/jobs",
  "/api/live",
  "/api/v1/api/queue",
];

/** Opens `mount` as a browser does, and makes each kind of request that the dashboard makes. */
export async function expectDashboardAt(mount: string, send: Send, cookie: string): Promise<void> {
  const navigate = (path: string) =>
    send(path, { redirect: "manual", headers: { accept: NAVIGATION, cookie } });
  const base = `${mount}/`;
  if (mount !== "") {
    const { status, headers } = await navigate(mount);
    const { pathname } = new URL(headers.get("location") ?? "", `http://localhost${mount}`);
    expect([status, pathname]).toEqual([307, base]);
  }
  const document = await (await navigate(base)).text();
  const assets = document.match(/(?<=(?:src|href)=")page\.\w+/g) ?? [];
  const typeOf = async (path: string, init: RequestInit = {}): Promise<string> => {
    const headers = { accept: "*/*", "content-type": "application/json", cookie };
    const response = await send(base + path, { ...init, headers });
    await response.body?.cancel();
    return `${path} ${response.status} ${response.headers.get("content-type")?.split(";")[0]}`;
  };
  const types = [...assets.sort(), "api/about", "api/queue/jobs?status=failed", "api/live"].map(
    (path) => typeOf(path),
  );
  types.push(typeOf("api/resume-all", { method: "POST", body: "{}" }));
  expect(await Promise.all(types)).toEqual([
    "page.css 200 text/css",
    "page.js 200 text/javascript",
    "api/about 200 application/json",
    "api/queue/jobs?status=failed 200 application/json",
    "api/live 200 text/event-stream",
    "api/resume-all 200 application/json",
  ]);
}
