import { longJobPageContract } from "../contracts/long-job-page.ts";
import { meteredSqlite } from "../support/metered-sqlite.ts";

longJobPageContract("SQLite", meteredSqlite);
