import { checkSettings, ineffectiveSettings } from "@mesh/concurrency/internal";
import { admitSchedule, admitTimeZone } from "@mesh/cron";
import { type Diagnostic, isPathWithin, type Path, quote } from "@mesh/input";
import { checkUnusedDelays, DEFAULT_REQUESTS } from "@mesh/jobs/internal";
import { collectFindings, type Finding, type Findings, type Problem } from "../model/finding.ts";
import type { CronJobManifest, JobManifest, JobTemplate } from "../model/manifest.ts";
import { checkEnvironment } from "../values/environment.ts";
import { readImageReference } from "../values/image-reference.ts";
import {
  checkJobName,
  checkLabel,
  checkPlacementWord,
  MAX_SCHEDULE_NAME,
} from "../values/names.ts";
import { checkTarget } from "../values/paths.ts";
import { memoryWarning, readQuantity } from "../values/quantity.ts";
import {
  checkCommand,
  checkResources,
  checkSchedule,
  checkTargets,
  problemOf,
} from "./check-container.ts";
import { notPinned } from "./check-module.ts";
import { checkSecrets, fileOf, SECRETS_FOLDER } from "./check-secrets.ts";

type Rule = NonNullable<JobTemplate["failurePolicy"]>["rules"][number];

/** The errors and warnings in a Job whose shape is valid. */
export function checkJob(manifest: JobManifest): readonly Finding[] {
  const findings = collectFindings();
  findings.add(["name"], checkJobName(manifest.name));
  checkTemplate(findings, [], manifest);
  return findings.all;
}

/** The errors and warnings in a CronJob whose shape is valid. */
export function checkCronJob(manifest: CronJobManifest): readonly Finding[] {
  const findings = collectFindings();
  findings.add(["name"], checkLabel(manifest.name, "a schedule's name", MAX_SCHEDULE_NAME));
  const { schedule, dialect, timezone } = manifest;
  const admitted = schedule ? admitSchedule(schedule, { dialect }) : undefined;
  if (admitted) checkSchedule(findings, ["schedule"], schedule, admitted);
  const hasBadZone = timezone !== undefined && findings.add(["timezone"], checkTimeZone(timezone));
  const settings =
    hasBadZone || admitted?.ok === false
      ? checkOtherSettings(manifest, hasBadZone)
      : [...checkSettings(manifest), ...ineffectiveSettings(manifest)];
  for (const found of settings) {
    const [, field = "", index] = (found.pointer ?? "").split("/");
    findings.add(index === undefined ? [field] : [field, Number(index)], problemOf(found));
  }
  checkTemplate(findings, ["jobTemplate"], manifest.jobTemplate);
  return findings.all;
}

/** The errors in a CronJob's settings that do not depend on its invalid expression or zone. */
function checkOtherSettings(manifest: CronJobManifest, hasBadZone: boolean): readonly Diagnostic[] {
  const schedule = manifest.schedule && "0 0 * * *";
  const timezone = hasBadZone ? undefined : manifest.timezone;
  const problems = checkSettings({ ...manifest, schedule, timezone, dialect: undefined });
  return problems.filter(({ code }) => code !== "timing.never");
}

function checkTimeZone(timeZone: string): Problem | undefined {
  const admitted = admitTimeZone(timeZone);
  const [diagnostic] = admitted.ok ? [] : admitted.diagnostics;
  return diagnostic === undefined ? undefined : problemOf(diagnostic);
}

function checkTemplate(findings: Findings, path: Path, template: JobTemplate): void {
  const { image } = template;
  const { value, problem } = readImageReference(image);
  findings.add([...path, "image"], problem);
  if (value !== undefined && value.digest === undefined) {
    findings.add([...path, "image"], { ...notPinned(image), severity: "warning" });
  }
  checkCommand(findings, [...path, "entrypoint"], template.entrypoint);
  checkCommand(findings, [...path, "command"], template.command);
  checkEnvironment(findings, [...path, "environment"], template.environment);
  checkResources(findings, [...path, "resources"], template.resources);
  checkLimits(findings, [...path, "resources", "limits"], template.resources);
  checkSecrets(findings, path, template);
  template.placement?.forEach(({ key, value: wanted }, index) => {
    findings.add([...path, "placement", index, "key"], checkPlacementWord(key, "key"));
    findings.add([...path, "placement", index, "value"], checkPlacementWord(wanted, "value"));
  });
  template.volumeClaims?.forEach(({ claim }, index) => {
    findings.add([...path, "volumeClaims", index, "claim"], checkLabel(claim, "a claim's name"));
  });
  checkTargets(findings, [...path, "volumeClaims"], template.volumeClaims);
  if (template.secrets !== undefined && template.secrets.length > 0) {
    template.volumeClaims?.forEach(({ target }, index) => {
      if (!isPathWithin(target, SECRETS_FOLDER)) return;
      findings.add([...path, "volumeClaims", index, "target"], coversSecrets(target));
    });
  }
  checkHostFolders(findings, path, template);
  checkNetworks(findings, [...path, "networks"], template.networks);
  if (template.user !== undefined) findings.add([...path, "user"], checkUser(template.user));
  const unused = checkUnusedDelays(template);
  findings.add([...path, "backoff", "delaysSeconds"], unused && problemOf(unused));
  template.failurePolicy?.rules.forEach((rule, index) => {
    checkFailureRule(findings, [...path, "failurePolicy", "rules", index], rule);
  });
}

/**
 * Checks the names and targets of a Job's host folders. A target must not contain another mount,
 * which a symbolic link in the host folder could redirect, and must not lie inside one.
 */
function checkHostFolders(findings: Findings, path: Path, template: JobTemplate): void {
  const { hostFolders = [], volumeClaims = [], secrets = [] } = template;
  const targets = volumeClaims.map(({ target }) => target);
  if (secrets.some((secret) => fileOf(secret) !== undefined)) targets.push(SECRETS_FOLDER);
  hostFolders.forEach(({ name, target }, index) => {
    const place = [...path, "hostFolders", index];
    findings.add([...place, "name"], checkOfferName(name, "a host folder's name"));
    if (findings.add([...place, "target"], checkTarget(target))) return;
    const other = targets.find((one) => isPathWithin(one, target) || isPathWithin(target, one));
    targets.push(target);
    if (other === undefined) return;
    findings.add([...place, "target"], {
      code: "volume.target",
      message: `a host folder's target must be apart from the other mount at ${other}`,
      found: quote(target),
      help: "use paths side by side, such as /source and /backups",
    });
  });
}

function checkNetworks(findings: Findings, path: Path, networks: readonly string[] = []): void {
  networks.forEach((name, index) => {
    if (findings.add([...path, index], checkOfferName(name, "a network's name"))) return;
    if (networks.indexOf(name) === index) return;
    findings.add([...path, index], {
      code: "name.duplicate",
      message: "this network is listed twice",
      found: quote(name),
      help: "remove one of the two",
    });
  });
}

function checkUser(name: string): Problem | undefined {
  const problem = checkLabel(name, "a user's name");
  if (!/^\d+(:|$)/.test(name)) return problem;
  return {
    code: "name.invalid",
    message: "a user must be a name, not a uid",
    found: quote(name),
    help: "add the ids to offers.users in the host's policy, and use their name",
  };
}

function checkOfferName(name: string, what: string): Problem | undefined {
  const problem = checkLabel(name, what);
  if (problem === undefined || !name.includes("/")) return problem;
  return { ...problem, help: "use a name that the host's policy offers; a Job cannot name a path" };
}

/** Checks that each limit is `none`, or a quantity no smaller than the request. */
function checkLimits(findings: Findings, path: Path, resources: JobTemplate["resources"]): void {
  for (const kind of ["cpu", "memory"] as const) {
    const text = resources?.limits?.[kind];
    if (text === undefined || text === "none") continue;
    const { value: limit, problem } = readQuantity(text, kind);
    if (problem !== undefined) {
      findings.add([...path, kind], {
        ...problem,
        help: `${problem.help}; for no limit, write none`,
      });
    }
    if (kind === "memory" && limit) findings.add([...path, kind], memoryWarning(limit.units, text));
    const requested = resources?.[kind] ?? DEFAULT_REQUESTS[kind];
    const request = readQuantity(requested, kind).value;
    if (limit === undefined || request === undefined || limit.units >= request.units) continue;
    findings.add([...path, kind], {
      code: "quantity.below-request",
      message: `the ${kind} limit is below the request of ${requested}`,
      found: quote(text),
      help: `raise the limit, or set resources.${kind} to ${text} or less`,
    });
  }
}

function coversSecrets(target: string): Problem {
  return {
    code: "volume.target",
    message: `a volume cannot be mounted in ${SECRETS_FOLDER}, where the Job's secrets are`,
    found: quote(target),
    help: "use a path such as /data",
  };
}

/**
 * Checks that a rule has a condition, and that `onExitCodes` has exactly one of `in` and `notIn`.
 */
function checkFailureRule(findings: Findings, path: Path, rule: Rule): void {
  if (rule.onExitCodes === undefined && rule.onReasons === undefined) {
    findings.add(path, {
      code: "shape.missing",
      message: "a rule needs a condition",
      allowed: ["onExitCodes", "onReasons"],
      help: "add onExitCodes or onReasons; for all other failures, set backoffLimit",
    });
  }
  const codes = rule.onExitCodes;
  if (codes === undefined) return;
  const both = "in" in codes && "notIn" in codes;
  if (both || Object.keys(codes).length === 0) {
    findings.add([...path, "onExitCodes"], {
      code: both ? "failure.exclusive" : "shape.missing",
      message: "onExitCodes must have either in or notIn",
      allowed: ["in", "notIn"],
      help: both ? "remove one of the two" : "add in: [<codes>]",
    });
  }
}
