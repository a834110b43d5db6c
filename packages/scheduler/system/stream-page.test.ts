import { streamPageContract } from "../test/streams/page-contract.ts";
import { meteredPostgres } from "./metered-postgres.ts";

streamPageContract("PostgreSQL", meteredPostgres);
