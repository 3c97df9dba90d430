import type { TransactionVerdict } from '@polder/core/checkers';

const MAX_SHOWN_VIOLATIONS = 5;
const EMPTY_KEYS_ADVICE =
  'this assumes that all keys were initially empty; if not, start the file with a transaction that writes their values';

export function formatTransactionVerdict(verdict: TransactionVerdict): string {
  const { model, transactions, violations, tolerated } = verdict;
  const { ok, fail, info } = transactions;
  const lines = [`${model}: transactions: ${ok} ok, ${fail} failed, ${info} unknown`, formatResult(verdict)];
  const toleratedKinds = [...new Set(tolerated.map(({ anomaly }) => anomaly))];
  if (verdict.result === 'invalid') {
    lines.push(
      ...violations.slice(0, MAX_SHOWN_VIOLATIONS).map(({ anomaly, sentence }) => `  ${anomaly}: ${sentence}`),
    );
    const omittedCount = countViolations(verdict) - MAX_SHOWN_VIOLATIONS;
    if (omittedCount > 0) lines.push(`  … and ${omittedCount} more`);
    if (violations.some(({ anomaly }) => anomaly === 'thin-air-read')) lines.push(EMPTY_KEYS_ADVICE);
  }
  if (verdict.caveat !== undefined) lines.push(`this is not a proof: ${verdict.caveat}`);
  if (toleratedKinds.length > 0) lines.push(`also found, but ${model} allows it: ${toleratedKinds.join(', ')}`);
  return lines.join('\n');
}

/** Counts all violations. The total comes from `anomalies`, because `violations` may list only some of them. */
function countViolations({ violations, anomalies }: TransactionVerdict): number {
  return [...new Set(violations.map(({ anomaly }) => anomaly))].reduce((sum, kind) => sum + (anomalies[kind] ?? 0), 0);
}

function formatResult(verdict: TransactionVerdict): string {
  const { result, reason, model } = verdict;
  const count = countViolations(verdict);
  switch (result) {
    case 'valid':
      return `${model}: no anomaly was found in what the transactions read`;
    case 'invalid':
      return `NOT ${model}: ${count === 1 ? 'one anomaly' : `${count} anomalies`}`;
    case 'unknown':
      return `unknown: ${reason ?? 'the search gave up'}`;
  }
}
