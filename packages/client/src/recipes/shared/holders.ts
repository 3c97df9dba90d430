/**
 * The value of a lock's key, which tells later waiters how many holders its owner accepts.
 *
 * The token of a sole holder is a revision at which it held the lock. The keys that waited behind it were created
 * before that, so their create revisions would be tokens that go back. Such a key has a leading zero in its number,
 * as in `holders=02`, and its owner takes a new revision as its token. The zero passes on to each key that joins
 * behind it, for the same reason.
 */

import { bytes, type Comparison, type Operation, spanOf, when } from '../../store/operations.ts';
import type { Entry } from '../../store/types.ts';

export function formatHolders(holders: number | string): string {
  return `holders=${holders}`;
}

/** Returns infinity for a key that names no number, such as one of `etcdctl`. */
export function parseHolders({ bytes }: Entry): number {
  return Number(/^holders=(\d+)$/.exec(new TextDecoder().decode(bytes))?.[1] ?? Infinity);
}

export function isBehindSoleHolder({ bytes }: Entry): boolean {
  return new TextDecoder().decode(bytes).startsWith(formatHolders(0));
}

/** Builds the write with which a waiter that accepts several holders joins the line of the lock `name`. */
export function buildSharedJoin(name: string, holders: number, putOwnKey: (value: string) => Operation): Operation {
  const line = { condition: true, span: spanOf({ prefix: `${name}/` }) } as const;
  const isEmpty: Comparison = { ...line, target: 'version', result: 'equal', value: 0 };
  // The values that do not sort above this one are itself, those with a leading zero, and the empty one of `etcdctl`.
  const isShared: Comparison = { ...line, target: 'value', result: 'greater', value: bytes(formatHolders(1)) };
  const plain = putOwnKey(formatHolders(holders));
  return when([isEmpty], [plain], [when([isShared], [plain], [putOwnKey(formatHolders(`0${holders}`))])]);
}
