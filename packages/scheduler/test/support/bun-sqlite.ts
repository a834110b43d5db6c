// Stands in for `node:sqlite` under Bun, which lacks it, with the copy of SQLite that a store uses.
import { builtInDriver } from "../../src/stores/sqlite/driver.ts";

export class DatabaseSync extends builtInDriver() {
  isOpen = true;

  constructor(file: string, { timeout = 0 } = {}) {
    super(file);
    this.exec(`pragma busy_timeout = ${timeout}`);
  }

  override close(): void {
    super.close();
    this.isOpen = false;
  }
}
