import { byteBoundContract } from "../test/contracts/byte-bounds.ts";
import { meteredPostgres } from "./metered-postgres.ts";

byteBoundContract("PostgreSQL", meteredPostgres);
