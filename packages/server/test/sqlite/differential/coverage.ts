/** Counts what scenarios have really exercised, so that a generator whose statements all fail cannot pass. */
import type { Feature } from './choices.ts';
import type { ExpectedOutcome } from './plain-sqlite.ts';
import type { Call } from './scenario.ts';
import type { Failure } from './script.ts';

export class Coverage {
  /** Features of statements that succeeded and committed, and of other steps that completed. */
  readonly features = new Set<Feature>();
  /** The extended result codes of SQLite's errors. */
  readonly errcodes = new Set<unknown>();
  readonly migrations = { applied: 0, failed: 0, brokeForeignKey: 0 };
  statementCount = 0;
  committedCount = 0;

  addCall({ script, features }: Call, expected: ExpectedOutcome): void {
    this.statementCount += script.statements.length;
    for (const feature of features) this.features.add(feature);
    if ('errors' in expected) return void this.errcodes.add(expected.errors[0]?.errcode);
    for (const [index, statement] of script.statements.entries()) {
      const error = (expected.value as ({ error?: Failure } | undefined)[])[index]?.error;
      if (error !== undefined) this.errcodes.add(error.errcode);
      else {
        this.committedCount++;
        for (const feature of statement.features) this.features.add(feature);
      }
    }
  }

  addMigration(failure: Partial<Failure> | null): void {
    if (failure === null) this.migrations.applied++;
    else if (failure.errcode === undefined) this.migrations.brokeForeignKey++;
    else this.migrations.failed++;
  }
}
