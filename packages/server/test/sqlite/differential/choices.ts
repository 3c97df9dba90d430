/** The features that scenarios can use, and the random choices of one scenario. */
import { SeededRandom } from '../seeded-random.ts';

/**
 * The fraction of seeds that enable each feature. Each seed uses a different subset (swarm testing), because one
 * feature can mask bugs in another. Slow features are enabled rarely.
 */
const FEATURE_PROBABILITIES = {
  keyless: 0.6,
  withoutRowid: 0.6,
  textKey: 0.7,
  untypedKey: 0.4,
  compositeKey: 0.4,
  autoincrement: 0.6,
  largeId: 0.5,
  strict: 0.4,
  collation: 0.7,
  conflictClause: 0.7,
  generatedColumn: 0.5,
  expressionIndex: 0.5,
  cascade: 0.7,
  deferredKey: 0.5,
  trigger: 0.6,
  raise: 0.5,
  view: 0.4,
  fts3: 0.25,
  fts5: 0.4,
  externalContent: 0.3,
  rtree: 0.3,
  overflowPage: 0.4,
  megabyteValue: 0.08,
  nondeterminism: 0.3,
  upsert: 0.7,
  returning: 0.7,
  savepoint: 0.6,
  caughtError: 0.7,
  thrownError: 0.6,
  transactionalDdl: 0.92,
  temporaryTable: 0.3,
  pragma: 0.4,
  asyncFunction: 0.5,
  lateStatement: 0.3,
  mixedVersions: 0.4,
  execute: 0.6,
  batch: 0.6,
  query: 0.15,
  concurrency: 0.9,
  migration: 0.3,
  functionMigration: 0.7,
  vacuum: 0.08,
  leaderTransfer: 0.4,
  memberStop: 0.25,
  partition: 0.1,
  snapshot: 0.3,
  restore: 0.04,
} as const;

export type Feature = keyof typeof FEATURE_PROBABILITIES;
export const FEATURES = Object.keys(FEATURE_PROBABILITIES) as Feature[];

const WORDS = ['apple', 'berry', 'cherry', 'date', 'elder', 'fig', 'grape', 'äpfel'];

export class Choices extends SeededRandom {
  readonly #enabledFeatures: ReadonlySet<Feature>;

  constructor(seed: number, disabledFeatures: readonly string[]) {
    super(seed);
    this.#enabledFeatures = new Set(
      FEATURES.filter((feature) => this.chance(FEATURE_PROBABILITIES[feature]) && !disabledFeatures.includes(feature)),
    );
  }

  isEnabled(feature: Feature): boolean {
    return this.#enabledFeatures.has(feature);
  }

  /** Decides whether to use a feature here, and if so appends it to `usedFeatures`. */
  maybeUse(feature: Feature, probability: number, usedFeatures: Feature[]): boolean {
    const isUsed = this.chance(probability) && this.isEnabled(feature);
    if (isUsed) usedFeatures.push(feature);
    return isUsed;
  }

  word(): string {
    return this.pick(WORDS);
  }

  sentence(): string {
    return this.list(1, 5, () => this.word()).join(' ');
  }

  /**
   * Returns a random label. Labels often differ only in case or a trailing space, to exercise the `nocase` and `rtrim`
   * collations.
   */
  label(): string {
    const label = `${this.word()}${this.intBelow(12)}`;
    return this.pick([label, label, label.toUpperCase(), `${label} `]);
  }
}
