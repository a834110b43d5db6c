import { waitViewsContract } from "../test/contracts/wait-views.ts";
import { useContractStores } from "./contract-stores.ts";

const storeAt = useContractStores();

waitViewsContract("PostgreSQL", storeAt);
