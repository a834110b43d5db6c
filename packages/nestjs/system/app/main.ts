// One replica of a service. It sends its address to the parent process.
import { setTimeout } from "node:timers/promises";
import { InjectScheduler, MeshModule, Schedule, Work } from "@mesh/nestjs";
import type { JobContext, Scheduler } from "@mesh/scheduler";
import { postgresStore } from "@mesh/scheduler/postgres";
import { Controller, Injectable, Module, Param, Post } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import pg from "pg";

const [connectionString, schema] = process.argv.slice(2);
const terminated = new Promise((resolve) => process.once("SIGTERM", resolve));

@Injectable()
class Database {
  readonly pool = new pg.Pool({ connectionString });

  async record(kind: string, { runId }: JobContext): Promise<void> {
    await this.pool.query(`insert into ${schema}.effects values ($1, $2, $3)`, [
      kind,
      runId,
      process.pid,
    ]);
  }

  onModuleDestroy(): Promise<void> {
    return this.pool.end();
  }
}

@Module({ providers: [Database], exports: [Database] })
class DatabaseModule {}

@Injectable()
class Tasks {
  private readonly database: Database;

  constructor(database: Database) {
    this.database = database;
  }

  @Schedule({ name: "tick", everySeconds: 1 })
  tick(context: JobContext): Promise<void> {
    return this.database.record("tick", context);
  }

  @Work("export", { concurrency: { perProcess: 1 } })
  async export(context: JobContext): Promise<void> {
    await this.database.record("started", context);
    await terminated;
    await setTimeout(300, undefined, { signal: context.signal });
    await this.database.record("finished", context);
  }
}

@Controller()
class Jobs {
  private readonly scheduler: Scheduler;

  constructor(@InjectScheduler() scheduler: Scheduler) {
    this.scheduler = scheduler;
  }

  @Post(":work")
  enqueue(@Param("work") work: string): Promise<unknown> {
    return this.scheduler.enqueue({ work, input: null });
  }
}

@Module({
  imports: [
    DatabaseModule,
    MeshModule.forRootAsync({
      imports: [DatabaseModule],
      inject: [Database],
      useFactory: ({ pool }: Database) => ({
        store: postgresStore(pool, { schema }),
        owner: "shop",
      }),
    }),
  ],
  providers: [Tasks],
  controllers: [Jobs],
})
class AppModule {}

void NestFactory.create(AppModule, { logger: ["error"] }).then(async (app) => {
  await app.enableShutdownHooks().listen(0, "127.0.0.1");
  process.send?.(await app.getUrl());
});
