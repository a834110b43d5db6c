/** A database library, connected. */
export interface Library {
  /** Its pools and root clients, on which no transaction runs. */
  readonly roots: readonly unknown[];
  transact<T>(work: (transaction: unknown) => Promise<T>): Promise<T>;
  /** Lends a single connection on which no transaction has begun. */
  borrow?<T>(work: (connection: unknown) => Promise<T>): Promise<T>;
  close(): Promise<void>;
}

/** `load` resolves packages in the consumer project. */
type Connect = (load: NodeJS.Require, url: string) => Promise<Library>;

const pg =
  (name: string, options = {}): Connect =>
  async (load, connectionString) => {
    const pool = new (load(name).Pool)({ connectionString, ...options });
    return {
      roots: [pool],
      async transact(work) {
        const client = await pool.connect();
        try {
          await client.query("begin");
          const result = await work(client);
          await client.query("commit");
          return result;
        } catch (error) {
          await client.query("rollback");
          throw error;
        } finally {
          client.release();
        }
      },
      close: () => pool.end(),
    };
  };

const prisma8: Connect = async (load, url) => {
  const { defineContract, postgres15, postgresDriver } = load(
    "@prisma/orm-postgres/contract-builder",
  );
  const requiredCapabilities = [...postgres15, ...postgresDriver];
  const contract = defineContract({ requiredCapabilities }, () => ({ models: {} }));
  const db = load("@prisma/orm-postgres/runtime").default({ contract, url });
  return { roots: [db], transact: (work) => db.transaction(work), close: () => db.close() };
};

const mikroOrm: Connect = async (load, clientUrl) => {
  const { EntitySchema, MikroORM } = load("@mikro-orm/postgresql");
  const properties = { id: { type: "string", primary: true } };
  const Order = new EntitySchema({ name: "Order", properties });
  const orm = await MikroORM.init({ clientUrl, entities: [Order] });
  return {
    roots: [orm, orm.em, orm.em.fork(), orm.em.fork().getRepository(Order), orm.em.getConnection()],
    transact: (work) => orm.em.transactional(work),
    close: () => orm.close(),
  };
};

const sequelize: Connect = async (load, url) => {
  const db = new (load("sequelize").Sequelize)(url, { logging: false });
  return {
    roots: [db, db.define("Order", {}), db.getQueryInterface()],
    transact: (work) => db.transaction(work),
    close: () => db.close(),
  };
};

const prisma: Connect = async (load, connectionString) => {
  const { PrismaPg } = load("@prisma/adapter-pg");
  const { PrismaClient } = load("./generated/client.js");
  const client = new PrismaClient({ adapter: new PrismaPg({ connectionString }) });
  return {
    roots: [client, client.$extends({}), client.orders],
    transact: (work) => client.$transaction(work, { maxWait: 60_000, timeout: 60_000 }),
    close: () => client.$disconnect(),
  };
};

const postgresOf = (load: NodeJS.Require) => load("postgres").default ?? load("postgres");

const postgresJs =
  (transform?: string): Connect =>
  async (load, url) => {
    const postgres = postgresOf(load);
    const sql = postgres(url, transform === undefined ? {} : { transform: postgres[transform] });
    return { roots: [sql], transact: (work) => sql.begin(work), close: () => sql.end() };
  };

interface EntityManager {
  getRepository(entity: string): unknown;
  withRepository(repository: unknown): unknown;
}

/** `pick` chooses what is passed, from a manager and a custom repository of the pool. */
const typeOrm =
  (pick = (manager: EntityManager, _custom: unknown): unknown => manager): Connect =>
  async (load, url) => {
    const { BaseEntity, DataSource, EntitySchema, Repository } = load("typeorm");
    class Order extends BaseEntity {}
    class Orders extends Repository {}
    const columns = { id: { type: "text", primary: true } };
    const entities = [new EntitySchema({ name: "Order", target: Order, columns })];
    const source = await new DataSource({ type: "postgres", url, entities }).initialize();
    const orders = source.getRepository(Order);
    const custom = orders.extend({});
    const subclass = Reflect.construct(Orders, [Order, source.createEntityManager()]);
    const tree = source.getTreeRepository(Order);
    return {
      roots: [source, source.manager, orders, custom, subclass, tree, Order],
      transact: (work) => source.transaction((tx: EntityManager) => work(pick(tx, custom))),
      borrow(work) {
        const runner = source.createQueryRunner();
        return work(pick(runner.manager, custom)).finally(() => runner.release());
      },
      close: () => source.destroy(),
    };
  };

const pgPromise: Connect = async (load, url) => {
  const db = load("pg-promise")()(url);
  return {
    roots: [db, db.$pool],
    transact: (work) => db.tx(work),
    borrow: (work) => db.task(work),
    close: () => db.$pool.end(),
  };
};

const drizzle =
  (driver: "node-postgres" | "postgres-js"): Connect =>
  async (load, url) => {
    const config = driver === "postgres-js" ? { client: postgresOf(load)(url) } : url;
    const db = load(`drizzle-orm/${driver}`).drizzle(config);
    return { roots: [db], transact: (work) => db.transaction(work), close: () => db.$client.end() };
  };

const kysely: Connect = async (load, connectionString) => {
  const { CamelCasePlugin, Kysely, ParseJSONResultsPlugin, PostgresDialect } = load("kysely");
  const dialect = new PostgresDialect({ pool: new (load("pg").Pool)({ connectionString }) });
  const plugins = [new CamelCasePlugin(), new ParseJSONResultsPlugin()];
  const db = new Kysely({ dialect, plugins });
  return {
    roots: [db, db.withSchema("public")],
    transact: (work) => db.transaction().execute(work),
    close: () => db.destroy(),
  };
};

const knex: Connect = async (load, connection) => {
  const db = load("knex")({ client: "pg", connection });
  const ended = await db.transaction();
  await ended.commit();
  return {
    roots: [db, db.withUserParams({}), ended],
    transact: (work) => db.transaction(work),
    close: () => db.destroy(),
  };
};

type Methods = Record<
  "unsafe" | "$queryRawUnsafe" | "queryRunner",
  (...args: unknown[]) => unknown
>;

const adapted =
  (connect: Connect, adapt: (transaction: Methods) => unknown): Connect =>
  async (load, url) => {
    const library = await connect(load, url);
    return { ...library, transact: (work) => library.transact((tx) => work(adapt(tx as Methods))) };
  };

export const libraries: Readonly<Record<string, Connect>> = {
  pg: pg("pg"),
  "pg in pipeline mode": pg("pg", { pipeline: true }),
  "pg 8.11": pg("pg-8.11"),
  "Prisma 8": prisma8,
  "Prisma 7": prisma,
  "Prisma 7 in a wrapper": adapted(prisma, (tx) => ({
    query: (text: string, values: unknown[]) => tx.$queryRawUnsafe(text, ...values),
  })),
  "postgres.js": postgresJs(),
  "postgres.js with camel": postgresJs("camel"),
  "postgres.js with pascal, in a wrapper": adapted(postgresJs("pascal"), (tx) => ({
    query: (text: string, values: unknown[]) => tx.unsafe(text, values),
  })),
  Drizzle: drizzle("node-postgres"),
  "Drizzle on postgres.js": drizzle("postgres-js"),
  "Kysely with plugins": kysely,
  Knex: knex,
  MikroORM: mikroOrm,
  Sequelize: sequelize,
  TypeORM: typeOrm(),
  "TypeORM's QueryRunner": adapted(typeOrm(), (tx) => tx.queryRunner),
  "TypeORM's Repository": typeOrm((tx) => tx.getRepository("Order")),
  "TypeORM's custom Repository": typeOrm((tx, custom) => tx.withRepository(custom)),
  "pg-promise": pgPromise,
};
