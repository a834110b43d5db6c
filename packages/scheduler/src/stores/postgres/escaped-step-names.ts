import type { JobDataStore } from "../job-data.ts";

/**
 * The prefix of a step name that is stored as escaped JSON, which a database that is not UTF8 can
 * hold. It is unambiguous, because no valid name contains a control character.
 */
const ESCAPED_NAME = "\x01";

/** Wraps the store so that it decodes escaped step names, and their steps do not run again. */
export function withEscapedStepNames(data: JobDataStore): JobDataStore {
  return {
    ...data,
    read: async (...query) =>
      (await data.read(...query)).map((entry) =>
        entry.name.startsWith(ESCAPED_NAME)
          ? { ...entry, name: JSON.parse(entry.name.slice(1)) as string }
          : entry,
      ),
  };
}
