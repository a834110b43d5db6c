// What a compose file says about Ofelia itself: its jobs, its time zone and its other sources.
import type { Obstacle } from "../model/draft.ts";
import { pairsOf, type Service, valueAt, wordsOf } from "./compose-values.ts";
import { isZoneMount, mountsOf } from "./compose-volumes.ts";

export type Services = ReadonlyMap<string, Service>;

/** A job of Ofelia: the labels with its name on one service, the holder. */
export interface OfeliaJob {
  readonly type: string;
  readonly name: string;
  readonly holder: string;
  readonly labels: Map<string, string>;
  /** Set for a job of an INI file, which has no holder. */
  readonly section?: { readonly line: number; readonly notes: readonly string[] };
}

/** A part of a source that is no job. */
export interface OtherSection {
  readonly place: string;
  /** Why jobs may be missing from the import. */
  readonly obstacles: readonly Obstacle[];
  readonly step?: string | undefined;
}

export const NOTIFY = "to be notified of failures, see docs/fleet/alerts.md";

const JOB_LABEL = /^ofelia\.(job-[a-z-]+)\.([^.]+)\.(.+)$/;

/** `ofelia.<type>.<name>.<label>`, of all services, in their order. */
export function jobsOf(services: Services): readonly OfeliaJob[] {
  const jobs = new Map<string, OfeliaJob>();
  for (const [holder, service] of services) {
    for (const [key, value = ""] of pairsOf(service.labels)) {
      const [, type, name, label] = JOB_LABEL.exec(key) ?? [];
      if (type === undefined || name === undefined || label === undefined) continue;
      const id = `${type}.${name}.${holder}`;
      const job = jobs.get(id) ?? { type, name, holder, labels: new Map() };
      job.labels.set(label.toLowerCase(), value);
      jobs.set(id, job);
    }
  }
  return [...jobs.values()];
}

/** The names of the services that run Ofelia. */
export function daemonsOf(services: Services): readonly string[] {
  const isDaemon = ([name, { image, command }]: [string, Service]) =>
    /ofelia[^/]*$/.test(String(image)) ||
    name === "ofelia" ||
    /\bdaemon .*--docker\b/.test(wordsOf(command)?.join(" ") ?? "");
  return [...services].filter(isDaemon).map(([name]) => name);
}

/** Ofelia's time zone, and why it is only an assumption if the file does not settle it. */
export function zoneOf(daemons: readonly Service[]): { timeZone: string; doubt?: string } {
  const [daemon, second] = daemons;
  const variables = pairsOf(daemon?.environment);
  const named = variables.get("TZ")?.replace(/^:/, "");
  const timeZone = named || "UTC";
  const assumed = (doubt: string) => ({ timeZone, doubt });
  if (daemon === undefined) return assumed("Ofelia's service is not in this file");
  if (second !== undefined) return assumed("this file has several Ofelia services");
  if (named) return { timeZone };
  if (mountsOf(daemon.volumes).some(isZoneMount)) return assumed("Ofelia used its host's zone");
  if (variables.has("TZ")) return assumed("Ofelia's TZ has no value in this file");
  return "build" in daemon ? assumed("Ofelia's build may set TZ") : { timeZone };
}

/** What the first of five fields is. It was the second before Ofelia 0.4. */
export type FirstField = "second" | "minute" | "unknown";

/** How Ofelia reads five fields, by the given version or else by the tags of its images. */
export function firstFieldOf(daemons: readonly Service[], version: string | undefined): FirstField {
  const ofVersion = (text = ""): FirstField => {
    if (!/^v?\d+\.\d/.test(text)) return "unknown";
    return /^v?0\.[0-3](?!\d)/.test(text) ? "second" : "minute";
  };
  if (version !== undefined) return ofVersion(version);
  const [first = "unknown", other] = new Set(
    daemons.map(({ image }) =>
      /netresearch\/ofelia/.test(String(image))
        ? "minute"
        : ofVersion(/mcuadros\/ofelia:([^@]+)/.exec(String(image))?.[1]),
    ),
  );
  return other === undefined ? first : "unknown";
}

/** Why Ofelia does not run the jobs in a service's labels, if it does not. */
export function whyDisabled(service: Service, isDaemon: boolean): string | undefined {
  const labels = pairsOf(service.labels);
  // Ofelia's own image has the label, and Docker's filter compares its value exactly.
  const isEnabled = labels.has("ofelia.enabled")
    ? labels.get("ofelia.enabled") === "true"
    : isDaemon;
  if (!isEnabled) return 'its service does not have ofelia.enabled: "true"';
  const replicas = valueAt(service, "deploy.replicas") ?? service.scale;
  return String(replicas) === "0" ? "its service has 0 replicas" : undefined;
}

/** What a service says about Ofelia, apart from the jobs in its labels. */
export function otherOf(name: string, service: Service, isDaemon: boolean): OtherSection {
  const labels = [...pairsOf(service.labels).keys()].filter(
    (key) => /^\W*ofelia\.(?!(?:enabled|service)$)/i.test(key) && !JOB_LABEL.test(key),
  );
  const swarm = [...pairsOf(valueAt(service, "deploy.labels")).keys()];
  const stray = [
    ...labels.filter((key) => /job/i.test(key)),
    ...swarm.filter((key) => key.startsWith("ofelia.job")).map((key) => `deploy.labels.${key}`),
  ];
  const obstacles: Obstacle[] = [];
  if (stray.length > 0) {
    const help = "write them under labels, as ofelia.TYPE.NAME.SETTING";
    obstacles.push({ message: `these define no job: ${stray.join(", ")}`, help, accept: "labels" });
  }
  const config = isDaemon ? configOf(service) : undefined;
  if (config !== undefined) {
    const help = "import that file with mesh import ofelia FILE --compose FILE";
    const message = `the jobs in ${config} (--config) are not read`;
    obstacles.push({ message, help, accept: "config" });
  }
  const settings = labels.filter((key) => !stray.includes(key)).join(", ");
  return { place: name, obstacles, step: settings && `not imported: ${settings};\n${NOTIFY}` };
}

function configOf(daemon: Service): string | undefined {
  const mounted = [...mountsOf(daemon.volumes), ...mountsOf(daemon.configs)];
  return (
    /--config[= ](\S+)/.exec(commandOf(daemon))?.[1] ??
    pairsOf(daemon.environment).get("OFELIA_CONFIG") ??
    mounted.find(({ target }) => /\.ini$|^\/etc\/ofelia/.test(target))?.target
  );
}

/** Why Ofelia may not have run the jobs in labels, by its command line. */
export function doubtsAboutLabels(daemon: Service): readonly Obstacle[] {
  const command = commandOf(daemon);
  const doubts: Obstacle[] = [];
  if (/--docker-filter| -f\b/.test(command)) {
    const help = "remove the jobs that it excluded";
    doubts.push({ message: "Ofelia's --docker-filter may exclude it", help, accept: "filter" });
  }
  if (command && /mcuadros/.test(String(daemon.image)) && !/--docker| -d\b/.test(command)) {
    const message = "Ofelia was started without --docker, so it may not have read any labels";
    doubts.push({ message, accept: "labels" });
  }
  return doubts;
}

const commandOf = ({ entrypoint, command }: Service): string =>
  [entrypoint, command].flatMap((one) => wordsOf(one) ?? []).join(" ");

/** The service of a container: by its name, or by the longest match of `project-service-1`. */
export function findService(services: Services, container: string): [string, Service] | undefined {
  const all = [...services].sort(([a], [b]) => b.length - a.length);
  const [, stem = ""] = /^(.*)[-_]\d+$/.exec(container) ?? [];
  return (
    all.find(([, service]) => service.container_name === container) ??
    all.find(([name]) => name === container) ??
    all.find(([name]) => stem.endsWith(`-${name}`) || stem.endsWith(`_${name}`))
  );
}

/** Whether Ofelia is netresearch's fork, whose default user depends on its version. */
export const isFork = (services: Services): boolean =>
  daemonsOf(services).some((name) => /netresearch/.test(String(services.get(name)?.image)));
