import type { Migration, MigrationContext } from "@mesh/scheduler/control-plane";
import { alertTables } from "./alert-tables.ts";
import { dialectOf } from "./dialect.ts";
import { noticeTables } from "./notification-triggers.ts";
import { problemTables } from "./problem-tables.ts";
import type { Database } from "./tables.ts";

// The tables of the control plane, in the same database as those of the scheduler.

/** A released migration never changes. A new one must not refer to the scheduler's tables. */
export const MIGRATIONS: readonly Migration[] = [
  initialTables,
  // Failed and missed runs of scheduled containers can be queried separately.
  ({ of, index }) => [
    `alter table ${of("container_runs")} add column outcome text`,
    ...["failed", "missed"].map(
      (one) => `update ${of("container_runs")} set outcome = '${one}'
        where record like '%"outcome":"${one}"%'`,
    ),
    index("container_runs_trouble", "container_runs", "(at) where outcome in ('failed', 'missed')"),
  ],
  // A silent node is first unreachable, and lost only after its disconnect tolerance.
  ({ of }) => [
    `alter table ${of("nodes")} add column is_lost boolean not null default false`,
    `alter table ${of("nodes")} add column silent_ms bigint not null default 0`,
    `alter table ${of("nodes")} add column lease_ms bigint`,
    `alter table ${of("nodes")} add column tolerance_ms bigint`,
    `alter table ${of("nodes")} add column protocol int not null default 1`,
    `update ${of("nodes")} set is_lost = not is_ready`,
  ],
  problemTables,
  // A node reports what its policy offers, and why it cannot run work.
  ({ of }) => [
    `alter table ${of("nodes")} add column offers text`,
    `alter table ${of("nodes")} add column unhealthy text`,
    `alter table ${of("nodes")} add column unhealthy_at bigint`,
  ],
  // A volume claim can be located, and deleted.
  ({ of, index }) => [
    `alter table ${of("nodes")} add column volumes_folder text`,
    `alter table ${of("claims")} add column used_at bigint`,
    `alter table ${of("claims")} add column deleted_at bigint`,
    `alter table ${of("claims")} add column deletion_id text`,
    `alter table ${of("claims")} add column deletion_error text`,
    index("claims_deleting", "claims", "(node) where deletion_id is not null"),
  ],
  // A claim that a task has run with must not be created again.
  ({ of }) => [`alter table ${of("claims")} add column has_data boolean not null default false`],
  // A run's end can be reported before its last chunk of output has arrived.
  ({ of }) => [
    `alter table ${of("output_sizes")} add column last_number int`,
    `alter table ${of("output_sizes")} add column tail text`,
    `alter table ${of("output_sizes")} add column reported_at bigint`,
    `alter table ${of("output")} add column is_tail boolean`,
  ],
  // A node belongs to one agent.
  ({ of }) => [
    `alter table ${of("nodes")} add column agent_id text`,
    `alter table ${of("nodes")} add column second_agent text`,
  ],
  alertTables,
  // A node keeps modules that are newer than a restored database.
  ({ of }) => [`alter table ${of("nodes")} add column hold text`],
  // The run of a scheduled container can be cancelled.
  ({ of }) => [`alter table ${of("container_runs")} add column cancel_requested_at bigint`],
  // An agent keeps a task that none of the nodes known to it could take over.
  ({ of }) => [
    `alter table ${of("nodes")} add column described_at bigint`,
    `alter table ${of("nodes")} add column nodes_version bigint`,
  ],
  // A prune also deletes Jobs and modules. `id` is a Job's id, or a module's name.
  ({ of }) => [
    `create table ${of("owned")} (
      owner text not null, namespace text not null, kind text not null, name text not null,
      id text not null, primary key (owner, namespace, kind, name))`,
  ],
  // Output hides the values that secrets once had, and the secrets that a module once named.
  // `used_at` is the last time at which a run may have had the value.
  (names) => {
    const { type, suffix } = dialectOf(names).generatedId;
    return [
      `create table ${names.of("former_secrets")} (
        id ${type} primary key ${suffix},
        namespace text not null, name text not null, key text not null, value text not null,
        replaced_at bigint not null, used_at bigint not null)`,
      names.index("former_secrets_key", "former_secrets", "(namespace, name, key)"),
      `create table ${names.of("module_secrets")} (
        module text not null, name text not null, key text not null,
        primary key (module, name, key))`,
    ];
  },
];

/** Brings the fleet's tables up to date. */
export function migrate(database: Database): Promise<void> {
  return database.migrate("fleet_steps", MIGRATIONS);
}

function initialTables(names: MigrationContext): readonly string[] {
  const { of, index } = names;
  const { generatedId, renamedJobIndexes } = dialectOf(names);
  return [
    ...noticeTables(names),
    `create table ${of("namespaces")} (name text primary key, created_at bigint not null)`,
    `create table ${of("secrets")} (
      namespace text not null, name text not null, key text not null, value text not null,
      updated_at bigint not null, primary key (namespace, name, key))`,
    `create table ${of("nodes")} (
      name text primary key, labels text not null, cpu_millicores bigint not null,
      memory_bytes bigint not null, engine text not null, agent_version text not null,
      zone_data text not null, seen_at bigint not null, is_ready boolean not null,
      is_cordoned boolean not null, status text, generation bigint not null,
      declaration text not null)`,
    `create table ${of("modules")} (
      name text primary key, manifest text not null, updated_at bigint not null)`,
    `create table ${of("assignments")} (
      module text not null, node text not null, primary key (module, node))`,
    index("assignments_node", "assignments", "(node)"),
    `create table ${of("claims")} (
      namespace text not null, claim text not null, node text not null,
      primary key (namespace, claim))`,
    `create table ${of("container_runs")} (
      node text not null, module text not null, container text not null, key text not null,
      at bigint not null, is_ended boolean not null, record text not null,
      primary key (node, module, container, key))`,
    index("container_runs_at", "container_runs", "(at)"),
    index("container_runs_module", "container_runs", "(module, at)"),
    `create table ${of("events")} (
      id ${generatedId.type} primary key
        ${generatedId.suffix},
      at bigint not null, type text not null, kind text not null, namespace text,
      name text not null, message text not null, data text)`,
    `create table ${of("output")} (
      of_run text not null, number int not null, at bigint not null, text text not null,
      cut bigint, primary key (of_run, number))`,
    `create table ${of("output_sizes")} (
      of_run text primary key, at bigint not null, size bigint not null)`,
    index("output_sizes_at", "output_sizes", "(at, of_run, size)"),
    `create table ${of("tokens")} (
      digest text primary key, node text unique, joined_with text, created_at bigint not null,
      expires_at bigint)`,
    // Kinds of work that wait for a node, and the reason last reported for each.
    `create table ${of("waiting")} (work text primary key, why text not null)`,
    `create table ${of("probes")} (id int primary key, at bigint not null)`,
    // Indexes on the scheduler's tables, for queries that only the control plane makes.
    index("jobs_worker", "jobs", "(worker) where worker is not null and due_at is not null"),
    index("jobs_created", "jobs", "(namespace, created_at, id)"),
    index("schedules_removed", "schedules", "(namespace, name) where deleted_at is not null"),
    ...renamedJobIndexes(names),
  ];
}
