/** Runs the `Migrator` on an in-memory database, without a member or a child process. */
import { DatabaseSync } from 'node:sqlite';
import type { SqliteMachine } from '../../../src/sqlite/machine/machine.ts';
import { Migrator } from '../../../src/sqlite/migrations/migrate.ts';
import type { MigrationPlan } from '../../../src/sqlite/migrations/migration.ts';
import type { Rewrite, Rewriter, RunJob } from '../../../src/sqlite/migrations/rewrite.ts';
import { createInternalTables, recordMigration } from '../../../src/sqlite/sql/internal-tables.ts';
import type { Job, JobType } from '../../../src/sqlite/subprocess/jobs.ts';

export class PlainDatabase {
  readonly sqlite = new DatabaseSync(':memory:');

  constructor(sql = '') {
    createInternalTables(this.sqlite);
    this.sqlite.exec(sql);
  }

  /** Starts a program that makes these calls. An array is one call with several lists. */
  async start(...plans: readonly (MigrationPlan | MigrationPlan[])[]): Promise<void> {
    const migrate = this.restart();
    for (const plan of plans) await migrate(plan);
  }

  /** Returns the `migrate` of a new member. */
  restart(): (plan: MigrationPlan | MigrationPlan[]) => Promise<void> {
    const { sqlite } = this;
    const migrator = new Migrator();
    const machine = {
      reader: { database: sqlite },
      unconvertedDatabase: null,
      shadow: {},
      replica: {},
    } as SqliteMachine;
    const run = async (job: Job<JobType>): Promise<void> => {
      if ('statements' in job) for (const text of job.statements) sqlite.exec(text);
      if ('text' in job) sqlite.exec(job.text);
    };
    const perform = async ({ applyChanges, records }: Rewrite): Promise<void> => {
      sqlite.exec('begin');
      try {
        await applyChanges(run as RunJob, machine);
        for (const record of records) recordMigration(sqlite, record, null);
        sqlite.exec('commit');
      } finally {
        if (sqlite.isTransaction) sqlite.exec('rollback');
      }
    };
    const read: Rewriter['read'] = async (callback) => callback(machine);
    return (plan) => migrator.migrate({ read, perform } as Rewriter, [plan].flat());
  }

  column(query: string): unknown[] {
    return this.sqlite.prepare(query).all().flatMap(Object.values);
  }
}
