/** Names that other systems use, as `foldWord` returns them, and the name that is used here. */
const SYNONYMS: Readonly<Record<string, string>> = {
  args: "command",
  attempts: "backoffLimit",
  attempttimeout: "attemptDeadlineSeconds",
  attempttimeoutseconds: "attemptDeadlineSeconds",
  claimname: "claim",
  cmd: "command",
  concurrency: "concurrencyPolicy",
  containerpath: "target",
  cron: "schedule",
  deadline: "activeDeadlineSeconds",
  deadlineseconds: "activeDeadlineSeconds",
  destination: "target",
  env: "environment",
  executiontimeout: "attemptDeadlineSeconds",
  hostpath: "source",
  limits: "resources",
  maxattempts: "backoffLimit",
  maxretries: "backoffLimit",
  maxretrycount: "backoffLimit",
  mountpath: "target",
  mounts: "volumes",
  nodeselector: "placement",
  permissions: "mode",
  placementconstraints: "placement",
  podfailurepolicy: "failurePolicy",
  retries: "backoffLimit",
  retry: "backoff",
  retrycount: "backoffLimit",
  retrydelay: "backoff",
  retrylimit: "backoffLimit",
  retrypolicy: "backoff",
  ro: "readOnly",
  secretrefs: "secrets",
  src: "source",
  suspend: "suspended",
  template: "jobTemplate",
  timeout: "attemptDeadlineSeconds",
  timeoutseconds: "attemptDeadlineSeconds",
  tries: "backoffLimit",
  ttl: "ttlSecondsAfterFinished",
  tz: "timezone",
  zone: "timezone",
};

/** What to suggest if the other system's name does not mean exactly the same. */
const NOTES: Readonly<Record<string, string>> = {
  attempts: "backoffLimit, which counts the retries: 2 for 3 attempts",
  maxattempts: "backoffLimit, which counts the retries: 2 for 3 attempts",
  tries: "backoffLimit, which counts the retries: 2 for 3 attempts",
  deadline: "activeDeadlineSeconds for all attempts, attemptDeadlineSeconds for each of them",
  deadlineseconds:
    "activeDeadlineSeconds for all attempts, attemptDeadlineSeconds for each of them",
  timeout: "attemptDeadlineSeconds for one attempt, activeDeadlineSeconds for all of them",
  timeoutseconds: "attemptDeadlineSeconds for one attempt, activeDeadlineSeconds for all of them",
};

/** The word in lower case, without hyphens and underscores, so that spellings can be compared. */
export function foldWord(word: string): string {
  return word.toLowerCase().replace(/[-_]/g, "");
}

/**
 * The known name that `word` most likely means, or `undefined`. The word may be another spelling,
 * the name that another system uses, the beginning of the known name (more than half of it), or a
 * typing error. Set `sure` if other names are allowed too: then fewer wrong letters are accepted.
 * Set `partial` where people choose the names: then any two letters or more of a name are enough,
 * best its beginning.
 */
export function nearestName(
  word: string,
  known: readonly string[],
  { sure = false, partial = false }: { readonly sure?: boolean; readonly partial?: boolean } = {},
): string | undefined {
  if (word.length > 40) return undefined;
  const folded = foldWord(word);
  const names = foldAll(known);
  const same = known[names.indexOf(folded)];
  if (same !== undefined) return same;
  const synonym = Object.hasOwn(SYNONYMS, folded) ? SYNONYMS[folded] : undefined;
  if (synonym !== undefined && known.includes(synonym)) return synonym;
  const begun = known.find((name, i) => {
    return name.length < 2 * folded.length && names[i]?.startsWith(folded);
  });
  if (begun !== undefined) return begun;
  const tolerance = folded.length <= 4 ? 1 : folded.length <= 8 ? 2 : 3;
  let best: string | undefined;
  let least = (sure ? tolerance - 1 : tolerance) + 1;
  for (const [i, name] of names.entries()) {
    const distance = editDistance(folded, name, least);
    if (distance < least) {
      least = distance;
      best = known[i];
    }
  }
  if (best !== undefined || !partial || folded.length < 2) return best;
  const part = known.filter((_, i) => names[i]?.includes(folded));
  return part.find((name) => foldWord(name).startsWith(folded)) ?? part[0];
}

const foldedNames = /* @__PURE__ */ new WeakMap<readonly string[], readonly string[]>();

/** The folded words of a list. They are computed once: lists of known names do not change. */
function foldAll(known: readonly string[]): readonly string[] {
  const folded = foldedNames.get(known) ?? known.map(foldWord);
  foldedNames.set(known, folded);
  return folded;
}

/** The help for an unknown name: which known name to write instead, if there is a nearest one. */
export function renameHelp(word: string, nearest: string | undefined): string | undefined {
  if (nearest === undefined) return undefined;
  const folded = foldWord(word);
  const isSynonym = Object.hasOwn(NOTES, folded) && SYNONYMS[folded] === nearest;
  return `write ${isSynonym ? NOTES[folded] : nearest}`;
}

/**
 * How many letters must be inserted, deleted, replaced or swapped with the next one to turn `a`
 * into `b`. The result is at most `most`.
 */
export function editDistance(a: string, b: string, most: number): number {
  if (Math.abs(a.length - b.length) >= most) return most;
  let before: number[] = [];
  let previous = Array.from({ length: b.length + 1 }, (_, index) => index);
  for (let i = 1; i <= a.length; i++) {
    const row = [i];
    for (let j = 1; j <= b.length; j++) {
      const cost = a[i - 1] === b[j - 1] ? 0 : 1;
      let least = Math.min(
        (previous[j] as number) + 1,
        (row[j - 1] as number) + 1,
        (previous[j - 1] as number) + cost,
      );
      if (i > 1 && j > 1 && a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1]) {
        least = Math.min(least, (before[j - 2] as number) + 1);
      }
      row.push(least);
    }
    before = previous;
    previous = row;
  }
  return Math.min(previous[b.length] as number, most);
}
