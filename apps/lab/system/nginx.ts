import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { eventually, needProgram, type Stoppable, startService } from "../src/service-process.ts";

/** Starts nginx with these `server` blocks, one of which serves plain HTTP at `port`. */
export async function startNginx(
  folder: string,
  port: number,
  servers: string,
): Promise<Stoppable> {
  const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(
    (kind) => `${kind}_temp_path ${folder}/${kind};`,
  );
  const config = `daemon off; master_process off; pid ${folder}/nginx.pid; events {}
    http { access_log off; gzip on; ${paths.join(" ")} ${servers} }`;
  await writeFile(join(folder, "nginx.conf"), config);
  const nginx = await startService({
    command: await needProgram("nginx", "nginx-light"),
    arguments: ["-e", "stderr", "-c", join(folder, "nginx.conf")],
    logFile: join(folder, "nginx.log"),
  });
  const gone = () => (nginx.exited() ? nginx.log() : undefined);
  await eventually("nginx", () => fetch(`http://127.0.0.1:${port}/`), { gone });
  return nginx;
}
