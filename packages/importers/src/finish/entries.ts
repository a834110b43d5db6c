import {
  type CronJobManifest,
  type JobTemplate,
  type Manifest,
  safeParseManifest,
} from "@mesh/declaration";
import { type Draft, namespaceOption } from "../model/draft.ts";
import type { Entry, ImportOptions } from "../model/entry.ts";
import { withLauncher } from "./launcher.ts";
import { createOffers } from "./offers.ts";
import { hideValues, type Split, splitEnvironment, splitScript } from "./secrets.ts";

/** The entries of one source. They share their offers, and the secrets with the same value. */
export function finish(drafts: readonly Draft[], options: ImportOptions): readonly Entry[] {
  const grant = createOffers(drafts);
  const secretNames = new Map<string, string>();
  return drafts.map((draft): Entry => {
    const { place, notes, steps, faults, heads, work, startsThere } = draft;
    const { fields, offers } = grant(draft);
    const split = work && prepare({ ...work.template, ...fields }, draft, options);
    const values = split?.variables.map(([, value]) => value) ?? [];
    const original = draft.original.map((text) => hideValues(text, values));
    const leftOut = { place, original, manifests: [], notes, steps: work ? [] : steps, faults };
    if (split === undefined || heads[0] === undefined || faults.length > 0) return leftOut;

    const { name: first } = heads[0];
    const added = split.variables.map(([env, value]) => {
      return { name: secretNames.get(`${env}=${value}`) ?? first, key: env, env };
    });
    const secrets = [...(split.template.secrets ?? []), ...added];
    const jobTemplate = { ...split.template, ...(secrets.length > 0 && { secrets }) };
    const manifests = heads.map((head): Manifest => {
      return head.kind === "Job"
        ? { ...head, ...jobTemplate }
        : { ...withClockRule(head), jobTemplate };
    });
    checkManifests(manifests, draft);
    if (faults.length > 0) return leftOut;
    for (const [index, { name, key }] of added.entries()) {
      secretNames.set(`${key}=${values[index]}`, name);
      const what = key.startsWith("SECRET_")
        ? `the text that $${key} replaces`
        : `the value of ${key}`;
      steps.push(`set ${what}: mesh secret set ${name} ${key}${namespaceOption(draft)}`);
    }
    return { place, original, manifests, notes, steps, faults, offers, startsThere };
  });
}

/** Each source follows the clock for `*` in the minutes of fixed hours, and a manifest does not. */
function withClockRule<T extends Omit<CronJobManifest, "jobTemplate">>(head: T): T {
  const { schedule = "", dialect, timezone = "UTC" } = head;
  const [minute = "", hour = ""] = schedule.split(/\s+/);
  const differs = !dialect && timezone !== "UTC" && minute.includes("*") && !hour.includes("*");
  return differs ? { ...head, dst: "Literal" } : head;
}

function prepare(given: JobTemplate, draft: Draft, options: ImportOptions): Split {
  const settings = splitEnvironment(given);
  const script = splitScript(settings.template, draft);
  // A launcher turns words with a password into a script.
  const words = splitScript(withLauncher(script.template, draft, options), draft);
  return { ...words, variables: [settings, script, words].flatMap(({ variables }) => variables) };
}

/** Other programs allow names, images and paths that a manifest does not. */
function checkManifests(manifests: readonly Manifest[], draft: Draft): void {
  for (const manifest of manifests) {
    const parsed = safeParseManifest(manifest);
    if (parsed.ok) continue;
    for (const { severity, code, message, pointer, help, advice } of parsed.diagnostics) {
      if (severity !== "error") continue;
      draft.leaveOut({ code, message: `${pointer}: ${message}`, help, ...(advice && { advice }) });
    }
    return;
  }
}
