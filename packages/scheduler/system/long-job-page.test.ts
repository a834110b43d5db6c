import { longJobPageContract } from "../test/contracts/long-job-page.ts";
import { meteredPostgres } from "./metered-postgres.ts";

longJobPageContract("PostgreSQL", meteredPostgres);
