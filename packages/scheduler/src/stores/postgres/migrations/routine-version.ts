// Routines are code, so each release installs its own. The functions that a release calls have its
// version in their names, and stay beside those of other releases. A table has only one set of
// triggers, so there the highest version wins, and must also serve the previous release.

/** Raise this with any change of a routine. A test compares it with a hash of their text. */
export const ROUTINES_VERSION = 5;

/** The name of a function that only this release calls. */
export const versioned = (name: string): string => `${name}_v${ROUTINES_VERSION}`;

/** A line in the body of each trigger function. */
export const VERSION_COMMENT = `-- routines version ${ROUTINES_VERSION}`;

/** An SQL condition: this release or a later one has installed the trigger function. */
export const isUpToDate = (schema: string, name: string): string =>
  `coalesce(substring(pg_get_functiondef(to_regproc('${schema}.${name}'))
    from 'routines version ([0-9]+)')::int >= ${ROUTINES_VERSION}, false)`;
