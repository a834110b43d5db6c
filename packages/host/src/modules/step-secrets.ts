import { readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import type { HostContainer } from "@mesh/declaration";
import type { PollAnswer } from "@mesh/protocol";
import { EngineError, messageOf } from "../engine/errors.ts";
import type { Journal } from "../journal/journal.ts";
import type { Log } from "../runtime/log.ts";

/** The values of the secrets that steps name. Runs need them while no server is reachable. */
export interface StepSecrets {
  /**
   * Takes the server's values, in memory until `save`. A secret that it does not list is kept,
   * because the host may still run modules that the server no longer declares. So is a value that
   * is newer than the server's, which a restore has replaced.
   */
  take(sent: NonNullable<PollAnswer["stepSecrets"]>): void;
  /** Stores the values that a declared or installed step names, and forgets all others. */
  save(): void;
  /** What the server sent last to this process. */
  revision(): string | undefined;
  /** A container's variables from secrets. Throws if the host lacks a value. */
  variablesOf(container: HostContainer): Readonly<Record<string, string>>;
}

/** Values by `name/key`. */
type Values = ReadonlyMap<string, Stored>;

interface Stored {
  readonly value: string;
  readonly updatedAt: number;
}

export interface SecretStore {
  read(): Values;
  write(values: Values): void;
}

interface StepSecretsContext {
  readonly secretStore: SecretStore;
  readonly journal: Journal;
  readonly log: Log;
}

const idOf = ({ name, key }: { readonly name: string; readonly key: string }): string =>
  `${name}/${key}`;

export function createStepSecrets({ secretStore, journal, log }: StepSecretsContext): StepSecrets {
  const values = new Map(secretStore.read());
  let saved = JSON.stringify([...values]);
  let revision: string | undefined;
  return {
    take: (sent) => {
      revision = sent.revision;
      for (const { value, updatedAt = 0, ...secret } of sent.secrets) {
        const id = idOf(secret);
        if (value === undefined) values.delete(id);
        else if (updatedAt >= (values.get(id)?.updatedAt ?? 0))
          values.set(id, { value, updatedAt });
        else log.warn({ secret: id }, "the server has an older value of a secret: set it again");
      }
    },
    save: () => {
      const needed = values.size === 0 ? undefined : neededBy(journal);
      for (const id of values.keys()) if (!needed?.has(id)) values.delete(id);
      const content = JSON.stringify([...values]);
      if (content === saved) return;
      try {
        secretStore.write(values);
        saved = content;
      } catch (error) {
        // Runs still get the values from memory, and the next poll tries again.
        log.error({ reason: messageOf(error) }, "the secrets of steps cannot be stored");
      }
    },
    revision: () => revision,
    variablesOf: ({ secrets = [] }) =>
      Object.fromEntries(
        secrets.map(({ name, key, env }) => {
          const value = values.get(idOf({ name, key }))?.value;
          if (value !== undefined) return [env, value];
          const missing = `secret ${name} with key ${key} does not exist in namespace default`;
          const help = `set it with mesh secret set ${name} ${key} -n default`;
          throw new EngineError("neverStarted", `${missing}; ${help}`);
        }),
      ),
  };
}

/** A schedule stays installed in its old form while a run-once step before it fails. */
function neededBy(journal: Journal): ReadonlySet<string> {
  const resources = [
    ...(journal.declaration()?.modules ?? []).flatMap((module) => module.resources),
    ...journal.schedules().map(({ resource }) => resource),
  ];
  const secrets = resources.flatMap((one) => (one.type === "container" && one.secrets) || []);
  return new Set(secrets.map(idOf));
}

/** A file that only the agent can read, and that exists only while it has values. */
export function secretFile(path: string): SecretStore {
  const draft = `${path}.new`;
  return {
    read: () => {
      rmSync(draft, { force: true });
      try {
        return new Map(JSON.parse(readFileSync(path, "utf8")) as [string, Stored][]);
      } catch {
        // The first poll replaces a missing or damaged file. The parser's error could quote it.
        return new Map();
      }
    },
    write: (values) => {
      if (values.size === 0) return rmSync(path, { force: true });
      writeFileSync(draft, JSON.stringify([...values]), { mode: 0o600, flush: true });
      renameSync(draft, path);
    },
  };
}
