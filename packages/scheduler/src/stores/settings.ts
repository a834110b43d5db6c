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
