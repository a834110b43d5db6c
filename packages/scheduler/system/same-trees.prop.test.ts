import { MANY_QUEUES, sameTreesContract } from "../test/contracts/same-trees.ts";
import { postgresStore } from "../test/support/internal-stores.ts";
import { postgresFixture } from "./postgres-fixture.ts";

const newStore = () => {
  const { newPool, schema } = postgresFixture();
  // The pools end with the test, so those of earlier forests must not hold their connections.
  return postgresStore(newPool({ max: 4, idleTimeoutMillis: 500 }), { schema });
};

// The groups of a forest do not compete: to save a write, PostgreSQL may let a group that has run
// empty keep its place in the round-robin, which the other stores do not.
sameTreesContract("PostgreSQL", { newStore, shapes: MANY_QUEUES, defaultRuns: 5 });
