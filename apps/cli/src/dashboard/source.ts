import { isCallError } from "@mesh/scheduler";
import type { InternalStore } from "@mesh/scheduler/internal";
import { badInput, cannot } from "../errors/command-error.ts";
import { hideDatabaseUrl } from "../errors/report.ts";

/** A database whose dashboard can be served. */
export interface Source {
  /** Its address without credentials. */
  readonly label: string;
  readonly schema?: string;
  /** Returns the store if the dashboard can serve it, and otherwise throws an error with a fix. */
  open(isReadOnly: boolean): Promise<{ store: InternalStore; readOnlyReason: string | undefined }>;
  close(): Promise<void>;
}

/** The error for a store's code, if that says that another release has made the tables. */
export function versionError(code: string, tables: string): Error | undefined {
  if (code === "missingTables") {
    const message = `${tables} is from an older release, and was left unchanged`;
    const help = "upgrade @mesh/scheduler in your service, which migrates it, and try again";
    return cannot("schema.older", message, help);
  }
  if (code !== "newer") return undefined;
  const help = "upgrade @mesh/cli to the release that your service uses";
  return cannot("schema.newer", `${tables} is from a newer release`, help);
}

/** Reports an option that the library refuses as an error in the flag that supplied it. */
export function checkingFlag<T>(flag: string, example: string, create: () => T): T {
  try {
    return create();
  } catch (error) {
    if (!isCallError(error)) throw error;
    const message = `${flag}: ${hideDatabaseUrl(error.message)}`;
    throw badInput("usage.dashboard", message, `for example ${flag} ${example}`);
  }
}
