import type { Diagnostic, Manifest } from "@mesh/declaration";
import { formatDiagnostic } from "@mesh/input";
import { formatKubernetesYaml, type KubernetesOptions, toKubernetes } from "@mesh/kubernetes";
import type { Command } from "commander";
import { Option } from "commander";
import { badInput, badText } from "../../errors/command-error.ts";
import { frameLines } from "../../errors/report.ts";
import {
  errorCount,
  fileOption,
  filesOrArguments,
  type GivenFiles,
  manifestName,
  readGoodManifests,
} from "../../input/manifest-files.ts";
import { several } from "../../input/options.ts";
import { examples } from "../../output/help.ts";
import { contextOf, show } from "../../runtime/command-context.ts";
import type { Surroundings } from "../../runtime/surroundings.ts";

interface RenderOptions extends GivenFiles {
  readonly accept: readonly string[];
  readonly claim: readonly string[];
  readonly user?: string;
}

/** `mesh render --to kubernetes`: the way out; objects on standard output, all else beside it. */
export function addRenderCommand(program: Command, surroundings: Surroundings): void {
  program
    .command("render")
    .description("Convert manifests to Kubernetes objects and report differences (offline)")
    .argument("[file...]", "manifest files; - reads standard input")
    .option(...fileOption)
    .addOption(
      new Option("--to <system>", "target platform").choices(["kubernetes"]).makeOptionMandatory(),
    )
    .option("--accept <code>", "accept this difference; may be given several times", several, [])
    .option("--claim <path=claim>", "the volume claim for a module's directory", several, [])
    .option("--user <uid:gid>", "the user and group that pods run as (default: 65532:65532)")
    .addHelpText("after", renderExamples)
    .action(async (more: string[], options: RenderOptions, command: Command) => {
      const context = contextOf(command, surroundings);
      const files = filesOrArguments("render --to kubernetes", options, more);
      const settings: KubernetesOptions = {
        namespace: context.namespaceGiven ? context.namespace : undefined,
        accept: options.accept,
        claims: Object.fromEntries(options.claim.map(claimOf)),
        user: options.user === undefined ? undefined : userOf(options.user),
        now: surroundings.now(),
        zones: surroundings.zones,
      };
      const manifests = (await readGoodManifests(files, surroundings)).map(
        ({ manifest }) => manifest,
      );
      const rendered = manifests.map((manifest) => {
        const { objects, diagnostics } = toKubernetes(manifest, settings);
        return { objects, diagnostics: diagnostics.map((one) => ofManifest(one, manifest)) };
      });
      const findings = rendered.flatMap(({ diagnostics }) => diagnostics);
      const refused = findings.filter(({ severity }) => severity === "error");
      if (refused.length > 0) {
        throw badText(refused, refused.map(frameOf), {
          message: `${errorCount(refused.length)}; nothing was rendered`,
          help: acceptAdvice(refused, manifests, settings),
        });
      }
      const objects = rendered.flatMap((one) => one.objects);
      show(context, objects, () => [formatKubernetesYaml(objects).trimEnd()]);
      for (const line of frameLines(findings.map(frameOf), context.paint)) {
        surroundings.terminal.err(line);
      }
    });
}

const renderExamples = examples(
  "mesh render --to kubernetes job.yaml | kubectl apply -f -",
  "mesh render --to kubernetes jobs/*.yaml -n reports --accept kubernetes.and-days",
);

/** Suggests `--accept` only for the errors that it removes. */
function acceptAdvice(
  refused: readonly Diagnostic[],
  manifests: readonly Manifest[],
  settings: KubernetesOptions,
): string | undefined {
  const accept = [...new Set(refused.map(({ code }) => code))];
  const remaining = manifests
    .flatMap((manifest) => toKubernetes(manifest, { ...settings, accept }).diagnostics)
    .filter(({ severity }) => severity === "error");
  const flags = accept
    .filter((code) => !remaining.some((one) => one.code === code))
    .map((code) => `--accept ${code}`);
  if (flags.length === 0) return undefined;
  return `${flags.join(" ")} uses the closest Kubernetes equivalent`;
}

/** The diagnostic with the manifest that it is about, since a command line can have many. */
function ofManifest(diagnostic: Diagnostic, manifest: Manifest): Diagnostic {
  return { ...diagnostic, pointer: `${manifestName(manifest)}${diagnostic.pointer ?? ""}` };
}

/** A difference that stops nothing is printed as a note: it changes no result, or is accepted. */
function frameOf(diagnostic: Diagnostic): string {
  return formatDiagnostic(diagnostic, "").replace(/^warning/, "note");
}

function claimOf(text: string): readonly [string, string] {
  const [, path, claim] = /^(\/[^=]*)=([^=]+)$/.exec(text) ?? [];
  if (path !== undefined && claim !== undefined) return [path, claim];
  const help = "for example --claim /var/lib/mesh/kometa=kometa-data";
  throw badInput("usage.claim", `--claim: "${text}" is not DIRECTORY=CLAIM`, help);
}

function userOf(text: string): { uid: number; gid: number } {
  const [, uid, gid] = /^(\d{1,9}):(\d{1,9})$/.exec(text) ?? [];
  if (uid !== undefined && gid !== undefined) return { uid: Number(uid), gid: Number(gid) };
  throw badInput("usage.user", `--user: "${text}" is not UID:GID`, "for example --user 1000:1000");
}
