// The migration runner. It performs no I/O itself, and yields statements to a driver instead,
// because a caller's SQLite transaction must be migrated synchronously and PostgreSQL
// asynchronously.

import { StoreError } from "../../../errors/errors.ts";
import type { Row } from "../../database.ts";
import { nameWithin } from "./builder.ts";

/** One schema change. Its number, or step, is its position in a list, starting at 1. */
export interface Migration {
  /** One SQL statement each, without a final semicolon. */
  readonly statements: readonly string[];
}

/** An index that a migration creates, with its statement. */
export interface Index {
  readonly name: string;
  readonly table: string;
  readonly isUnique: boolean;
  readonly create: string;
}

/** Yields SQL statements, and is resumed with the rows of each. */
export type Script<T> = Generator<string, T, readonly Row[]>;

/** A set of tables and their migrations, in one kind of database. */
export interface MigrationTarget {
  readonly latestMigration: number;
  /** The error text for tables that a newer release has migrated beyond `latestMigration`. */
  readonly newer: { readonly reason: string; readonly help: string };
  /** Returns the step up to which all migrations are applied; 0 in an empty database. */
  readApplied(): Script<number>;
  /** The statements that apply and record all migrations after `step`. */
  upgradeFrom(applied: number): readonly string[];
}

type Send = (text: string, values: readonly unknown[]) => Promise<readonly Row[]>;

/**
 * Whether any migration is pending. Rejects with the code `newer` if the tables record a step
 * beyond `latestMigration`.
 */
export async function needsMigration(target: MigrationTarget, send: Send): Promise<boolean> {
  return (await drive(checkedApplied(target), send)) < target.latestMigration;
}

/** Applies the pending migrations in the transaction that `send` belongs to. */
export function migrate(target: MigrationTarget, send: Send): Promise<void> {
  return drive(upgrade(target), send);
}

/** Like `migrate`, on a synchronous connection. */
export function migrateSync(target: MigrationTarget, send: (text: string) => readonly Row[]): void {
  const script = upgrade(target);
  let next = script.next();
  while (!next.done) next = script.next(send(next.value));
}

/**
 * The statements of a `schema.sql`, without comments and final semicolons. Only the first line of a
 * statement may start with `create` or `alter`.
 */
export const statementsOf = (file: string): readonly string[] =>
  file
    .replace(/^\s*--.*\r?\n/gm, "")
    .trim()
    .split(/;\s*(?:\n(?=create |alter )|$)/)
    .slice(0, -1);

/** The indexes that exist after these migrations. */
export function indexesOf(migrations: readonly Migration[]): readonly Index[] {
  const indexes = new Map<string, Index>();
  for (const create of migrations.flatMap(({ statements }) => statements)) {
    const [, unique, name, table = ""] =
      /^create (unique )?index (\w+) on (\S+)/.exec(create) ?? [];
    if (name !== undefined) indexes.set(name, { name, table, isUnique: Boolean(unique), create });
    const dropped = /drop index (?:if exists )?([^;]+)/.exec(create)?.[1]?.split(", ") ?? [];
    for (const qualified of dropped) indexes.delete(nameWithin(qualified));
  }
  return [...indexes.values()];
}

function* upgrade(target: MigrationTarget): Script<void> {
  const applied = yield* checkedApplied(target);
  if (applied === target.latestMigration) return;
  for (const statement of target.upgradeFrom(applied)) yield statement;
  // A newer release may have migrated the tables while we waited for a lock.
  yield* checkedApplied(target);
}

function* checkedApplied({ readApplied, latestMigration, newer }: MigrationTarget): Script<number> {
  const applied = yield* readApplied();
  if (applied > latestMigration) throw new StoreError("newer", newer.reason, newer.help);
  return applied;
}

async function drive<T>(script: Script<T>, send: Send): Promise<T> {
  let next = script.next();
  while (!next.done) next = script.next(await send(next.value, []));
  return next.value;
}
