/** The requests and replies of one quorum round of a `strong` operation. The coordinator decides which round is next. */
import { defined } from '../base/assert.ts';
import type { RegisterMessage } from './message.ts';
import type { Operation, Reply } from './operation.ts';
import type { RegistersContext } from './registers-context.ts';
import { laterVersion } from './rules.ts';
import type { Version } from './version.ts';

/** Sends the current round's request to every peer that has not replied. */
export function sendRoundRequest(context: RegistersContext, operation: Operation, writeSeq = 0): void {
  operation.retryAtUs = context.now.monotonicUs + context.timing.retryUs;
  const message = buildRequest(operation);
  for (const peer of context.peers) {
    // A reply from a member that has not joined yet does not count towards the quorum, so ask that member again.
    const hasReplied = operation.replies.some(({ member, countsInQuorum }) => member === peer && countsInQuorum);
    if (!hasReplied && context.voters.includes(peer)) context.send(peer, message, writeSeq);
  }
}

function buildRequest({ operationId, round, stage, request, version, rangeScan }: Operation): RegisterMessage {
  if (request.type === 'range') {
    return {
      type: 'list',
      operation: operationId,
      round,
      prefix: request.prefix,
      after: rangeScan?.afterKey ?? null,
    };
  }
  if (stage === 'querying') return { type: 'query', operation: operationId, round, key: request.key };
  return {
    type: 'store',
    operation: operationId,
    round,
    version: defined(version ?? undefined, 'there is a version to store'),
  };
}

/** Records a reply, which replaces any earlier one from the same member. */
export function addReply(operation: Operation, reply: Reply): void {
  operation.replies = operation.replies.filter(({ member }) => member !== reply.member);
  operation.replies.push(reply);
}

/**
 * Finds the newest version among the local store and the replies. Returns null unless it is newer than `version`.
 */
export function findNewerVersion(
  context: RegistersContext,
  version: Version,
  voterReplies: readonly Reply[],
): Version | null {
  const { store, rules } = context;
  const knownVersions = [store.durableVersion(version.key), ...voterReplies.map((reply) => reply.version)];
  const newest = knownVersions.reduce((a, b) => laterVersion(rules, a, b), version);
  return newest === null || rules.compare(newest.tag, version.tag) === 0 ? null : newest;
}
