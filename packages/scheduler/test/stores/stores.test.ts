import { adapterContract } from "../contracts/adapters.ts";
import { assignmentContract } from "../contracts/assignments.ts";
import { attentionContract } from "../contracts/attention.ts";
import { enqueueManyContract } from "../contracts/enqueue-many.ts";
import { handlerContract } from "../contracts/handlers.ts";
import { jobContract } from "../contracts/jobs.ts";
import { manageContract } from "../contracts/manage.ts";
import { phaseContract } from "../contracts/phases.ts";
import { scheduleContract } from "../contracts/schedules.ts";
import { stoppingJobsContract } from "../contracts/stopping-jobs.ts";
import { sqlite } from "../support/stores.ts";
import { useVirtualTime } from "../support/virtual-time.ts";

useVirtualTime();

jobContract("SQLite", sqlite);
enqueueManyContract("SQLite", sqlite);
scheduleContract("SQLite", sqlite);
handlerContract("SQLite", sqlite);
adapterContract("SQLite", sqlite);
manageContract("SQLite", sqlite);
stoppingJobsContract("SQLite", sqlite);
phaseContract("SQLite", sqlite);
attentionContract("SQLite", sqlite);
assignmentContract("SQLite", sqlite);
