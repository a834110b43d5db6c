import { lookupContract } from "../test/contracts/lookups.ts";
import { pagingContract } from "../test/contracts/paging.ts";
import { meteredPostgres } from "./metered-postgres.ts";

pagingContract("PostgreSQL", meteredPostgres);
lookupContract("PostgreSQL", meteredPostgres);
