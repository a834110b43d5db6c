import { meteredSqlite } from "../support/metered-sqlite.ts";
import { streamPageContract } from "./page-contract.ts";

streamPageContract("SQLite", meteredSqlite);
