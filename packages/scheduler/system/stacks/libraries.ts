/** A database library, connected. */
export interface Library {
  /** Its pools and root clients, on which no transaction runs. */
  readonly roots: readonly unknown[];
  transact<T>(work: (transaction: unknown) => Promise<T>): Promise<T>;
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
  const { MikroORM } = load("@mikro-orm/postgresql");
  const orm = await MikroORM.init({
    clientUrl,
    entities: [],
    discovery: { warnWhenNoEntities: false },
  });
  return {
    roots: [orm, orm.em, orm.em.fork()],
    transact: (work) => orm.em.transactional(work),
    close: () => orm.close(),
  };
};

const sequelize: Connect = async (load, url) => {
  const db = new (load("sequelize").Sequelize)(url, { logging: false });
  return { roots: [db], transact: (work) => db.transaction(work), close: () => db.close() };
};

const prisma: Connect = async (load, connectionString) => {
  const { PrismaPg } = load("@prisma/adapter-pg");
  const { PrismaClient } = load("./generated/client.js");
  const client = new PrismaClient({ adapter: new PrismaPg({ connectionString }) });
  return {
    roots: [client, client.$extends({})],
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

const typeOrm: Connect = async (load, url) => {
  const { DataSource } = load("typeorm");
  const source = await new DataSource({ type: "postgres", url }).initialize();
  return {
    roots: [source, source.manager],
    transact: (work) => source.transaction(work),
    close: () => source.destroy(),
  };
};

const drizzle =
  (driver: "node-postgres" | "postgres-js"): Connect =>
  async (load, url) => {
    const client = driver === "postgres-js" ? postgresOf(load)(url) : url;
    const db = load(`drizzle-orm/${driver}`).drizzle(client);
    return { roots: [db], transact: (work) => db.transaction(work), close: () => db.$client.end() };
  };

const kysely: Connect = async (load, connectionString) => {
  const { CamelCasePlugin, Kysely, ParseJSONResultsPlugin, PostgresDialect } = load("kysely");
  const dialect = new PostgresDialect({ pool: new (load("pg").Pool)({ connectionString }) });
  const plugins = [new CamelCasePlugin(), new ParseJSONResultsPlugin()];
  const db = new Kysely({ dialect, plugins });
  return {
    roots: [db],
    transact: (work) => db.transaction().execute(work),
    close: () => db.destroy(),
  };
};

const knex: Connect = async (load, connection) => {
  const db = load("knex")({ client: "pg", connection });
  const ended = await db.transaction();
  await ended.commit();
  return {
    roots: [db, ended],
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
  TypeORM: typeOrm,
  "TypeORM's QueryRunner": adapted(typeOrm, (tx) => tx.queryRunner),
};
