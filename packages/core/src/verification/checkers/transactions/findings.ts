import type { Anomaly, TransactionViolation } from './model.ts';

/** Counts anomalies and describes only the first few of each kind. */
export class Findings {
  readonly violations: TransactionViolation[] = [];
  readonly counts: Partial<Record<Anomaly, number>> = {};
  readonly #maxPerKind: number;

  constructor(maxPerKind: number) {
    this.#maxPerKind = maxPerKind;
  }

  add(anomaly: Anomaly, describe: () => Omit<TransactionViolation, 'anomaly'>): void {
    const count = (this.counts[anomaly] ?? 0) + 1;
    this.counts[anomaly] = count;
    if (count <= this.#maxPerKind) this.violations.push({ anomaly, ...describe() });
  }
}
