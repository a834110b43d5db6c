import { streamKillsProperty } from "../test/streams/kills.ts";
import { useContractStores } from "./contract-stores.ts";

streamKillsProperty("PostgreSQL", useContractStores(), 8);
