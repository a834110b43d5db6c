import { keepingUpContract } from "../test/contracts/keeping-up.ts";
import { useContractStores } from "./contract-stores.ts";

const storeAt = useContractStores();

keepingUpContract("PostgreSQL", storeAt);
