import type { Update } from './dependencies.ts';
import { acyclicAnomaly, describeTransaction, formatElement, formatKey } from './describe.ts';
import type { Findings } from './findings.ts';
import type { Transaction } from './model.ts';
import { INITIAL_ELEMENT, type InternTable } from './parse.ts';

/** Finds lost updates: two committed transactions that read the same version of a key and both wrote the key. */
export function findLostUpdates(updates: readonly Update[], internTable: InternTable, findings: Findings): void {
  const updatesByVersion = new Map<string, { update: Update; transactions: Transaction[] }>();
  for (const update of updates) {
    const { transaction, key, version } = update;
    const versionKey = version === INITIAL_ELEMENT ? `key ${key}` : `element ${version}`;
    const group = updatesByVersion.get(versionKey);
    if (group === undefined) updatesByVersion.set(versionKey, { update, transactions: [transaction] });
    else group.transactions.push(transaction);
  }
  for (const { update, transactions } of updatesByVersion.values()) {
    if (transactions.length < 2) continue;
    findings.add('lost-update', () => {
      const firstTwoNames = transactions.slice(0, 2).map(describeTransaction).join(' and ');
      const others = transactions.length > 2 ? ` and ${transactions.length - 2} more` : '';
      const versionDescription = `${formatKey(internTable, update.key)} when its newest value was ${formatElement(internTable, update.version)}`;
      return acyclicAnomaly(
        transactions,
        `${firstTwoNames}${others} all read ${versionDescription}, and all wrote it: all but one of them lost an update.`,
      );
    });
  }
}
