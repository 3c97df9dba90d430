/**
 * Scripted schedules for the registers. Each returns a description of the violation, or null. `strong`, `causal` and
 * `eventual` are consistency levels. A tag is the timestamp that orders versions. The `rules` parameter overrides parts
 * of the protocol in order to inject a bug.
 */

import { utf8 } from '../../../../base/bytes.ts';
import { PolderError } from '../../../../base/error.ts';
import { VectorClock } from '../../../../clocks/index.ts';
import type { RegisterRules } from '../../../../registers/rules.ts';
import type { Recording } from '../../zoo/recording.ts';
import { MS, writeHiddenCause } from '../manual-cluster.ts';
import { carriesVersions, newCluster } from './recorded-cluster.ts';

const SECOND = 1_000 * MS;

function describeMismatch(context: string, actual: string | null, expected: string): string | null {
  return actual === expected ? null : `${context}: ${actual ?? 'no answer'}, where ${expected} was expected`;
}

/**
 * A strong read queries its peers. Meanwhile a strong write completes, and an eventual write starts with a lower tag.
 * Only then do the responses to the read arrive.
 */
export function weakerWriteDuringRead(rules: Partial<RegisterRules>, recording?: Recording): string | null {
  const cluster = newCluster({ rules }, recording);
  cluster.runAndGetOutcome(cluster.write(2, 'x', 'old', 'strong'));
  cluster.member(1).wallMs -= 450;
  cluster.shouldDrop = (from, to) => (from === 1 && to === 3) || (from === 3 && to === 1);
  cluster.shouldHold = (_, to, message) => to === 1 && message.type === 'queried';
  const read = cluster.read(1, 'x', 'strong', { timeoutUs: 10 * SECOND });
  cluster.deliver();
  cluster.shouldHold = (_, to, message) => to === 1 && carriesVersions(message);
  const heldResponses = cluster.heldMessages;
  cluster.heldMessages = [];
  cluster.runAndGetOutcome(cluster.write(2, 'x', 'strong', 'strong'), MS);
  cluster.shouldHold = (from, _, message) => from === 1 && message.type === 'push';
  cluster.runAndGetOutcome(cluster.write(1, 'x', 'weaker', 'eventual'), MS);
  cluster.shouldHold = () => false;
  cluster.heldMessages = heldResponses;
  cluster.releaseHeld();
  cluster.run(100 * MS);
  const nextRead =
    cluster.describeOutcome(read) === 'strong' ? null : cluster.runAndGetOutcome(cluster.read(3, 'x', 'strong'), MS);
  return nextRead === 'strong'
    ? `a strong read returned ${cluster.describeOutcome(read)}, and the next one ${nextRead} again`
    : null;
}

/**
 * A write with unknown outcome eventually reaches all members. Another write follows. Then the client retries the first
 * write.
 */
export function retryAfterOverwrite(rules: Partial<RegisterRules>, recording?: Recording): string | null {
  const cluster = newCluster({ rules }, recording);
  cluster.shouldDrop = (from, _, message) => from === 1 && carriesVersions(message);
  const write = cluster.write(1, 'x', 'a', 'strong');
  cluster.runAndGetOutcome(write);
  cluster.heal();
  cluster.run(2 * SECOND);
  const outcome = cluster.outcomes.get(write);
  const firstRead = cluster.runAndGetOutcome(cluster.read(2, 'x', 'strong'));
  cluster.runAndGetOutcome(cluster.write(2, 'x', 'b', 'strong'));
  cluster.runAndGetOutcome(
    cluster.write(1, 'x', 'a', 'strong', { tag: outcome?.type === 'Unknown' ? outcome.tag : null }),
  );
  return firstRead === 'a'
    ? describeMismatch(
        'after "a" was read and then overwritten',
        cluster.runAndGetOutcome(cluster.read(2, 'x', 'strong')),
        'b',
      )
    : null;
}

/** Two members have stored a strong write. One of them loses its disk, and the other is partitioned away. */
export function readAfterLostDisk(rules: Partial<RegisterRules>, recording?: Recording): string | null {
  const cluster = newCluster({ rules }, recording);
  cluster.shouldDrop = (from, to) => from === 3 || to === 3;
  cluster.runAndGetOutcome(cluster.write(1, 'x', 'a', 'strong'));
  cluster.wipe(2);
  cluster.shouldDrop = (from, to) => from === 1 || to === 1;
  cluster.start(2);
  cluster.run(5 * SECOND);
  const readResult = cluster.runAndGetOutcome(cluster.read(3, 'x', 'strong'));
  return readResult === 'absent' ? 'a strong write that a majority acknowledged was lost with a single disk' : null;
}

/** A member responds and then loses its disk. The late response completes a quorum. */
export function lateAckFromLostDisk(rules: Partial<RegisterRules>, recording?: Recording): string | null {
  const cluster = newCluster({ rules }, recording);
  cluster.shouldHold = (from, to, message) => from === 2 && to === 1 && message.type === 'stored';
  cluster.shouldDrop = (from, to) => (from === 1 && to === 3) || (from === 3 && to === 1);
  const write = cluster.write(1, 'x', 'a', 'strong', { timeoutUs: 60 * SECOND });
  cluster.run(MS);
  const heldAcks = cluster.heldMessages;
  cluster.shouldHold = () => false;
  cluster.shouldDrop = (from, _, message) => message.type === 'store' || (from === 1 && carriesVersions(message));
  cluster.wipe(2);
  cluster.start(2);
  cluster.run(10 * SECOND);
  cluster.heldMessages = heldAcks;
  cluster.releaseHeld();
  if (cluster.describeOutcome(write) !== 'written at strong') return null;
  return 'only one member holds an acknowledged strong write: its other copy was on the lost disk';
}

/**
 * The cluster grows from three to five members, one at a time. Member 3 does not learn of the changes, and reads from a
 * member that missed the newest write.
 */
export function readWithOldMembership(rules: Partial<RegisterRules>, recording?: Recording): string | null {
  const cluster = newCluster({ rules }, recording);
  cluster.runAndGetOutcome(cluster.write(1, 'x', 'old', 'strong'));
  cluster.changeMembership([1, 2, 3, 4], { membersToNotify: [1, 2, 4] });
  cluster.run(SECOND);
  cluster.changeMembership([1, 2, 3, 4, 5], { membersToNotify: [1, 2, 4, 5] });
  cluster.run(SECOND);
  cluster.shouldDrop = (from, to, message) =>
    ((to === 2 || to === 3) && carriesVersions(message)) || (from === 3 && to === 1);
  if (cluster.runAndGetOutcome(cluster.write(4, 'x', 'new', 'strong'), 100 * MS) !== 'written at strong') return null;
  const readResult = cluster.runAndGetOutcome(cluster.read(3, 'x', 'strong'));
  return readResult === 'old' ? 'a strong read returned a value that a strong write had already overwritten' : null;
}

/** The wall clock of one member is a minute ahead of all others while the member writes. */
export function clockAhead(rules: Partial<RegisterRules>, recording?: Recording): string | null {
  const cluster = newCluster({ rules }, recording);
  cluster.member(1).wallMs += 60_000;
  cluster.run(2 * SECOND);
  cluster.write(1, 'x', 'a', 'eventual');
  cluster.run(2 * SECOND);
  const write = cluster.write(2, 'y', 'b', 'eventual');
  cluster.run(100 * MS);
  const outcome = cluster.outcomes.get(write);
  const aheadMs = outcome?.type === 'written' ? outcome.tag.time.physicalMs - cluster.member(2).wallMs : 0;
  return aheadMs > 1_000 ? `a fast clock dragged another clock forward by ${Math.floor(aheadMs)} ms` : null;
}

/** A key has a tag from far in the future, and a client wants to write the key. */
export function tagFromTheFuture(rules: Partial<RegisterRules>, recording?: Recording): string | null {
  const cluster = newCluster({ rules }, recording);
  const time = { physicalMs: 9_000_000_000, logical: 0 };
  // The tag's `incarnation` (200) is the ID of a data directory that member 2 has lost. If it were the ID of the
  // current directory (201), member 2 would know that it never issued this tag.
  const tag = { time, member: 2, incarnation: 200, boot: 1 };
  const dot = { origin: '2#200', sequence: 1 };
  const version = { key: 'x', tag, dot, dependencies: VectorClock.empty, value: utf8('future'), siblings: null };
  const message = { type: 'push', version } as const;
  cluster.step(3, { type: 'receive', from: 2, epoch: 0, directory: 201, addressee: 301, message });
  cluster.run(2 * SECOND);
  return describeMismatch(
    'a strong write of a key whose tag is ahead',
    cluster.runAndGetOutcome(cluster.write(1, 'x', 'now', 'strong')),
    'written at strong',
  );
}

/** A session writes a cause and then its effect. One member receives the effect first. */
export function effectBeforeCause(rules: Partial<RegisterRules>, recording?: Recording): string | null {
  const cluster = newCluster({ rules }, recording);
  cluster.shouldDrop = (_, to, message) => {
    const { key } = message.type === 'push' ? message.version : { key: '' };
    return to === 3 && (key === 'cause' || message.type === 'delta' || message.type === 'repair');
  };
  const cause = cluster.write(1, 'cause', 'a', 'causal', { token: new Uint8Array(0) });
  cluster.run(MS);
  const outcome = cluster.outcomes.get(cause);
  const token = outcome?.type === 'written' ? outcome.token : null;
  cluster.write(1, 'effect', 'b', 'causal', { token });
  cluster.run(MS);
  const session = { token: new Uint8Array(0) };
  const effect = cluster.describeOutcome(cluster.read(3, 'effect', 'causal', session));
  if (effect !== 'b' || cluster.describeOutcome(cluster.read(3, 'cause', 'causal', session)) === 'a') return null;
  return 'a causal session saw an effect at a member that does not have its cause';
}

const SIBLING_BUCKETS = [{ prefix: 's/', admits: 'siblings' }] as const;

/**
 * A key is deleted and its tombstone is garbage-collected. Then a client writes with a causal context that it read
 * before the deletion.
 */
export function oldContextAfterCollection(rules: Partial<RegisterRules>, recording?: Recording): string | null {
  const cluster = newCluster({ rules, buckets: SIBLING_BUCKETS }, recording);
  cluster.runAndGetOutcome(cluster.writeSibling(1, 's/x', 'a'));
  const { context } = cluster.readSiblings(1, 's/x');
  cluster.runAndGetOutcome(cluster.writeSibling(1, 's/x', null, { context }));
  cluster.run(30 * SECOND);
  if (cluster.replica(1).status().records > 0) return null;
  cluster.runAndGetOutcome(cluster.writeSibling(1, 's/x', 'b'));
  cluster.runAndGetOutcome(cluster.writeSibling(2, 's/x', 'c', { context }));
  cluster.run(SECOND);
  return describeMismatch(
    'the siblings after a write with a stale context',
    cluster.readSiblings(3, 's/x').values.join(),
    'c,b',
  );
}

/** A client writes the same key repeatedly without ever reading it. */
export function blindWriter(rules: Partial<RegisterRules>, recording?: Recording): string | null {
  const cluster = newCluster({ rules, buckets: SIBLING_BUCKETS, limits: { siblings: 8 } }, recording);
  for (let i = 0; i < 20; i++) cluster.runAndGetOutcome(cluster.writeSibling(1, 's/x', `${i}`), MS);
  const { length } = cluster.readSiblings(1, 's/x').values;
  return length > 8 ? `a key has ${length} siblings, because its writer never reads` : null;
}

/**
 * A session sees a write (the cause) and then writes a sibling (a concurrent value). Member 3 lacks the cause, but
 * receives the sibling as part of a version from member 2.
 */
export function siblingBeforeCause(rules: Partial<RegisterRules>, recording?: Recording): string | null {
  const cluster = newCluster({ rules, buckets: SIBLING_BUCKETS }, recording);
  const token = writeHiddenCause(cluster);
  cluster.writeSibling(1, 's/x', 'effect', { level: 'causal', token });
  cluster.run(MS);
  cluster.writeSibling(2, 's/x', 'other');
  cluster.run(MS);
  const seen = cluster.readSiblings(3, 's/x', 'causal').values;
  if (!seen.includes('effect') || cluster.describeOutcome(cluster.read(3, 'cause', 'causal')) === 'a') return null;
  return 'a causal read showed a sibling at a member that does not have its cause';
}

/** A copy of a value is in flight while the value is deleted everywhere and its tombstone is collected. */
export function lateCopyOfADeletedValue(rules: Partial<RegisterRules>, recording?: Recording): string | null {
  const cluster = newCluster({ rules }, recording);
  cluster.shouldHold = (_, to, message) => to === 3 && message.type === 'push';
  cluster.runAndGetOutcome(cluster.write(1, 'x', 'a', 'eventual'), MS);
  const delayedMessages = cluster.heldMessages;
  cluster.shouldHold = () => false;
  cluster.runAndGetOutcome(cluster.write(2, 'x', null, 'eventual'));
  cluster.run(30 * SECOND);
  cluster.heldMessages = delayedMessages;
  cluster.releaseHeld();
  cluster.run(30 * SECOND);
  return describeMismatch(
    'a deleted key, after a late copy has arrived',
    cluster.describeOutcome(cluster.read(3, 'x', 'eventual')),
    'absent',
  );
}

const YEAR_MS = 365 * 86_400_000;

/** A short-lived value replaces a permanent one, and expires before member 3 has received it. */
export function expiryBeforeReplication(rules: Partial<RegisterRules>, recording?: Recording): string | null {
  const cluster = newCluster({ rules }, recording);
  cluster.runAndGetOutcome(cluster.write(1, 'x', 'old', 'eventual'));
  cluster.shouldDrop = (_, to) => to === 3;
  cluster.runAndGetOutcome(cluster.write(1, 'x', 'new', 'eventual', { ttlMs: 100 }), 3 * SECOND);
  cluster.heal();
  cluster.run(SECOND);
  const found = cluster.describeOutcome(cluster.read(3, 'x', 'eventual'));
  return describeMismatch('a key whose last value has expired', found, 'absent');
}

/** A member's clock is a year ahead for a moment, while a value has an hour to live. */
export function clockPassesDeadline(rules: Partial<RegisterRules>, recording?: Recording): string | null {
  const cluster = newCluster({ rules }, recording);
  cluster.runAndGetOutcome(cluster.write(1, 'x', 'a', 'eventual', { ttlMs: 3_600_000 }));
  for (const jumpMs of [YEAR_MS, -YEAR_MS]) {
    cluster.member(3).wallMs += jumpMs;
    cluster.run(2 * SECOND);
  }
  return describeMismatch(
    'a value before its deadline',
    cluster.describeOutcome(cluster.read(3, 'x', 'eventual')),
    'a',
  );
}

/** Member 3 does not learn the others' clocks, so it still holds an expired value after they have collected it. */
export function auditOfExpiredValue(rules: Partial<RegisterRules>, recording?: Recording): string | null {
  const cluster = newCluster({ rules }, recording);
  cluster.shouldDrop = (_, to, { type }) => to === 3 && type === 'pull';
  try {
    cluster.runAndGetOutcome(cluster.write(1, 'x', 'a', 'eventual', { ttlMs: 100 }), 10 * SECOND);
    return null;
  } catch (error) {
    if (error instanceof PolderError && error.code === 'LostEntries')
      return 'member 3 stopped, although its log is intact';
    throw error;
  }
}

/** A member restarts alone with its clock a year ahead, and a client adds an item to its cart there. */
export function cartUpdateInTheFuture(rules: Partial<RegisterRules>, recording?: Recording): string | null {
  const buckets = [{ prefix: 'cart', admits: 'siblings' }] as const;
  const cluster = newCluster({ rules, buckets }, recording);
  cluster.runAndGetOutcome(cluster.writeSibling(1, 'cart', 'milk', { ttlMs: 3_600_000 }));
  cluster.partition([1, 2], [3]);
  cluster.crash(3);
  cluster.member(3).wallMs += YEAR_MS;
  cluster.start(3);
  const { values, context } = cluster.readSiblings(3, 'cart');
  cluster.runAndGetOutcome(cluster.writeSibling(3, 'cart', [...values, 'tea'].join(), { context }));
  cluster.heal();
  cluster.run(SECOND);
  return describeMismatch('a cart before its deadline', cluster.readSiblings(1, 'cart').values.join(' '), 'milk,tea');
}

/** A member loses its disk. Before it has fetched anything, it writes a sibling of the value that it wrote before. */
export function siblingAfterLostDisk(rules: Partial<RegisterRules>, recording?: Recording): string | null {
  const cluster = newCluster({ rules, buckets: SIBLING_BUCKETS }, recording);
  cluster.runAndGetOutcome(cluster.writeSibling(1, 's/x', 'before'));
  cluster.wipe(1);
  cluster.shouldDrop = (from, to) => from === 1 || to === 1;
  cluster.start(1);
  cluster.runAndGetOutcome(cluster.writeSibling(1, 's/x', 'after'));
  cluster.shouldDrop = () => false;
  cluster.run(5 * SECOND);
  const siblings = cluster.readSiblings(2, 's/x').values.toSorted().join(' and ');
  return describeMismatch('the siblings of two concurrent writes', siblings, 'after and before');
}
