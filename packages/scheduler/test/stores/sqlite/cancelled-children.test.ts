import { cancelledChildrenContract } from "../../contracts/cancelled-children.ts";
import { sqlite } from "../../support/stores.ts";

cancelledChildrenContract("SQLite", sqlite);
