import { badInput } from "../errors/command-error.ts";
import { isNotFound } from "../errors/report.ts";
import {
  ALL_RESOURCES,
  parseResource,
  type Resource,
  resourceOf,
  singular,
} from "../input/resources.ts";
import { printable } from "../output/paint.ts";
import type { Context } from "../runtime/command-context.ts";
import { containersOf } from "./module-containers.ts";

/** A name from the command line. */
export interface Named<R extends Resource> {
  /** Absent unless the name was typed with its type. */
  readonly resource?: R | undefined;
  readonly name: string;
  /** The command's context, in the namespace of `TYPE/NAMESPACE/NAME` if that was typed. */
  readonly context: Context;
}

const NAMESPACED: readonly Resource[] = ["jobs", "cronjobs", "claims", "secrets"];

/**
 * Reads `NAME`, or a form that the CLI prints: `TYPE/NAME` or `TYPE/NAMESPACE/NAME`. Throws for a
 * type that the command does not take. A word with any other prefix is returned whole.
 */
export function parseName<R extends Resource>(
  context: Context,
  word: string,
  allowed: readonly R[],
): Named<R> {
  const type = typeOf(word);
  if (type === undefined) return { name: word, context };
  const resource = resourceOf(type, allowed);
  if (resource === undefined) {
    const types = allowed.map(singular).join(" or ");
    const message = `${printable(word)} is a ${singular(type)}, but a ${types} is expected here`;
    const list = allowed[0] === "secrets" ? "secret list" : `get ${allowed[0]}`;
    throw badInput("usage.resource", message, `${context.lineFor(list)} lists them`);
  }
  const [, first = "", ...rest] = word.split("/");
  if (first === "" || rest.includes("") || rest.length > (NAMESPACED.includes(type) ? 1 : 0)) {
    const help = `write it as ${singular(type)}/NAME`;
    throw badInput("usage.name", `${printable(word)} is not a valid name`, help);
  }
  const [name] = rest;
  if (name === undefined) return { resource, name: first, context };
  const lineFor: Context["lineFor"] = (words, of = first) => context.lineFor(words, of);
  return {
    resource,
    name,
    context: { ...context, namespace: first, namespaceGiven: true, lineFor },
  };
}

/**
 * Like `parseName`, for a command that also takes `MODULE/CONTAINER`, which is returned whole. A
 * container of a module that is named like a type takes precedence over that type.
 */
export async function parseNameOrContainer<R extends Resource>(
  context: Context,
  word: string,
  allowed: readonly R[],
): Promise<Named<R>> {
  // Events name a container as `container/MODULE/CONTAINER`.
  const path = /^container\/([^/]+\/[^/]+)$/.exec(word)?.[1];
  if (path !== undefined) return { name: path, context };
  if (typeOf(word) === undefined) return { name: word, context };
  const [prefix = ""] = word.split("/");
  const containers = await context.client.module(prefix).then(containersOf, (error: unknown) => {
    if (isNotFound(error)) return [];
    throw error;
  });
  const isContainer = containers.some((one) => one.path === word);
  return isContainer ? { name: word, context } : parseName(context, word, allowed);
}

/** Reads `TYPE NAME…` or `TYPE/NAME…`, where each name of the second form has its own type. */
export function parseTargets<R extends Resource>(
  context: Context,
  what: string,
  words: readonly string[],
  allowed: readonly R[],
): readonly (Named<R> & { readonly resource: R })[] {
  if (!what.includes("/")) {
    const resource = parseResource(what, allowed);
    return words.map((word) => ({ ...parseName(context, word, [resource]), resource }));
  }
  return [what, ...words].map((word) => {
    const named = parseName(context, word, allowed);
    if (named.resource !== undefined) return { ...named, resource: named.resource };
    const help = `write each as TYPE/NAME, with one of: ${allowed.map(singular).join(", ")}`;
    throw badInput("usage.resource", `${printable(word)} has no valid type`, help);
  });
}

/** The type in a word of the form `TYPE/NAME`. */
function typeOf(word: string): Resource | undefined {
  const slash = word.indexOf("/");
  return slash < 0 ? undefined : resourceOf(word.slice(0, slash), ALL_RESOURCES);
}

/** The bare name of something that belongs to no namespace, such as a node or a module. */
export const nameOf = (context: Context, word: string, resource: Resource): string =>
  parseName(context, word, [resource]).name;
