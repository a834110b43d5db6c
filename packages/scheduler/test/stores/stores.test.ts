import { adapterContract } from "../contracts/adapters.ts";
import { assignmentContract } from "../contracts/assignments.ts";
import { attentionContract } from "../contracts/attention.ts";
import { enqueueManyContract } from "../contracts/enqueue-many.ts";
import { handlerContract } from "../contracts/handlers.ts";
import { jobContract } from "../contracts/jobs.ts";
import { manageContract } from "../contracts/manage.ts";
import { phaseContract } from "../contracts/phases.ts";
import { scheduleContract } from "../contracts/schedules.ts";
import { memory, sqlite } from "../support/stores.ts";
import { useVirtualTime } from "../support/virtual-time.ts";

useVirtualTime();

for (const [name, make] of Object.entries({ memory, sqlite })) {
  jobContract(name, make);
  enqueueManyContract(name, make);
  scheduleContract(name, make);
  handlerContract(name, make);
  adapterContract(name, make);
  manageContract(name, make);
  phaseContract(name, make);
  attentionContract(name, make);
}
assignmentContract("SQLite", sqlite);
