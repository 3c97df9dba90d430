/** Runs the parts of the `registers` benchmark that `--row` selects. */
import { type BenchOptions, selectNames } from '../options.ts';
import { compareWithCouchDb, formatComparisonTable } from './comparisons.ts';
import { findCouchDb } from './couchdb.ts';
import { benchRegisters, compareLevels, formatLevelsComparison, formatRegistersTable } from './registers.ts';
import { formatScaleTable, measureScale } from './scale.ts';

const ROWS = ['levels', 'scale', 'couchdb'] as const;

/** Prints each part as soon as it is measured, and returns the data for `--json`. */
export async function runRegistersBenchmarks(
  progress: (line: string) => void,
  print: (text: string) => void,
  options: BenchOptions,
): Promise<object> {
  const { quick } = options;
  const rows = selectNames(ROWS, options.rows, '--row');
  const report = {};
  const record = (data: object, text: string): void => {
    Object.assign(report, data);
    print(`${text}\n`);
  };
  if (rows.includes('levels') && options.against !== null) {
    const levels = await compareLevels(progress, options, options.against);
    record({ levels }, formatLevelsComparison(levels));
  } else if (rows.includes('levels')) {
    const levels = await benchRegisters(progress, options);
    record(levels, formatRegistersTable(levels));
  }
  if (rows.includes('scale')) {
    const keys = options.sizes[0] ?? (quick ? 100_000 : 1_000_000);
    const minutes = options.minutes ?? (quick ? 0.5 : 10);
    const scale = await measureScale(progress, keys, minutes);
    record({ scale }, formatScaleTable(scale));
    if (options.against !== null) {
      const otherScale = await measureScale(progress, keys, minutes, options.against);
      record({ otherScale }, `The other checkout:\n\n${formatScaleTable(otherScale)}`);
    }
  }
  if (rows.includes('couchdb')) {
    const couchdb = findCouchDb() === null ? null : await compareWithCouchDb();
    record({ couchdb }, couchdb ? formatComparisonTable(couchdb) : 'To compare with CouchDB, put couchdb on the PATH.');
  }
  return report;
}
