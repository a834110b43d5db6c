import { timingContract } from "../test/contracts/timing.ts";
import { useContractStores } from "./contract-stores.ts";

const storeAt = useContractStores();

timingContract("PostgreSQL", storeAt);
