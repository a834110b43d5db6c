import { exchangeLaws } from "../../test/contracts/exchange-laws.ts";
import { useContractStores } from "../contract-stores.ts";

const storeAt = useContractStores();

exchangeLaws("PostgreSQL", storeAt, 40);
