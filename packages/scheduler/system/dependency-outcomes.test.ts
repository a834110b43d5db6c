import { dependenciesContract } from "../test/contracts/dependencies.ts";
import { useContractStores } from "./contract-stores.ts";

const storeAt = useContractStores();

dependenciesContract("PostgreSQL", storeAt);
