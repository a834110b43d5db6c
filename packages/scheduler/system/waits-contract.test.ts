import { batchesContract } from "../test/batches/batches.ts";
import { interruptedJobsContract } from "../test/contracts/interrupted-jobs.ts";
import { journalWritesContract } from "../test/contracts/journal-writes.ts";
import { manualRetriesContract } from "../test/contracts/manual-retries.ts";
import { resumptionContract } from "../test/contracts/resumption.ts";
import { waitsContract } from "../test/contracts/waits.ts";
import { workContracts } from "../test/contracts/work-contracts.ts";
import { emitContract } from "../test/streams/emit.ts";
import { keptHandlersContract } from "../test/workflows/kept-handlers.ts";
import { patchedContract } from "../test/workflows/patched.ts";
import { useContractStores } from "./contract-stores.ts";

const storeAt = useContractStores();

waitsContract("PostgreSQL", storeAt);
resumptionContract("PostgreSQL", storeAt);
manualRetriesContract("PostgreSQL", storeAt);
workContracts("PostgreSQL", storeAt);
interruptedJobsContract("PostgreSQL", storeAt);
journalWritesContract("PostgreSQL", storeAt);
keptHandlersContract("PostgreSQL", storeAt);
patchedContract("PostgreSQL", storeAt);
emitContract("PostgreSQL", storeAt);
batchesContract("PostgreSQL", storeAt);
