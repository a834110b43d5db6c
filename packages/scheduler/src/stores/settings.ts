import type { Instant } from "@mesh/input";

/** One value of an option that a process has set, and that the other processes must respect. */
export interface SharedSetting {
  readonly name: string;
  readonly value: string;
  readonly expiresAt: Instant;
}

/** Storage for shared settings. A name has every value that some process has saved. */
export interface SettingStore {
  /** The settings that have not expired. */
  list(): Promise<readonly SharedSetting[]>;
  /** Adds the settings, or renews those that exist. */
  save(settings: readonly SharedSetting[]): Promise<void>;
}

/** The name of the setting whose values are the fields that dashboards hide. */
export const REDACT_SETTING = "redact";

/**
 * These precede an outcome in the names of the periods that a process has set, and that a worker
 * applies. The value is in days, and the setting expires that long after its last renewal.
 */
export const KEEP_DAYS_PREFIX = "keepDays.";
export const APPLIED_DAYS_PREFIX = "appliedDays.";

/** How often a process renews its own settings, and reads the periods of the others. */
export const SHARE_MS = 3_600_000;
