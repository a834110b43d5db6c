import { turnsContract } from "../test/contracts/turns.ts";
import { useContractStores } from "./contract-stores.ts";

const storeAt = useContractStores();

turnsContract("PostgreSQL", storeAt);
