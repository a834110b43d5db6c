import { combinationContract } from "../test/contracts/combinations.ts";
import { defaultsContract } from "../test/contracts/defaults.ts";
import { fairnessContract, reservationContract } from "../test/contracts/fairness.ts";
import { flowContract } from "../test/contracts/flow.ts";
import { flowLaws } from "../test/contracts/flow-laws.ts";
import { queueStatesContract } from "../test/contracts/queue-states.ts";
import { useContractStores } from "./contract-stores.ts";

const postgres = useContractStores();

flowContract("PostgreSQL", postgres);
combinationContract("PostgreSQL", postgres);
defaultsContract("PostgreSQL", postgres);
fairnessContract("PostgreSQL", postgres);
queueStatesContract("PostgreSQL", postgres);
reservationContract("PostgreSQL", postgres);
flowLaws("PostgreSQL", postgres, 25);
