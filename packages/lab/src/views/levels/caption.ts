/**
 * Builds the Consistency view's caption for a snapshot of the replicas. The caption says what a read returns at each
 * consistency level.
 */

import { LEVELS, type Level } from '@polder/core/registers';
import { memberName } from '../../run/scene.ts';
import { capitalize } from '../capitalize.ts';
import type { Action } from './actions.ts';
import type { ReadResult, RegisterSnapshot } from './register-cluster.ts';

export interface Caption {
  readonly headline: string;
  readonly detail: string;
}

export function buildCaption(snapshot: RegisterSnapshot, lastAction: Action | undefined): Caption {
  const { versions, writeValue, writeStatus } = snapshot;
  if (lastAction?.type === 'write' && writeStatus === 'rejected') return describeRejection(lastAction, snapshot);
  if (writeStatus !== 'unknown') return describeReplicas(snapshot);
  // Every majority then has the write, so no strong read can miss it.
  if (2 * versions.filter(({ value }) => value === writeValue).length > versions.length) {
    const { headline, detail } = describeReplicas(snapshot);
    return { headline: 'The writer got no answer, but the write took effect.', detail: `${headline} ${detail}` };
  }
  return {
    headline: 'The writer got no answer, and cannot tell whether the write counts.',
    detail: 'It may take effect now, later or never.',
  };
}

function describeReplicas({ versions, readResults, leftSideSize }: RegisterSnapshot): Caption {
  const { value: newest = '', level: newestLevel } = versions.find(({ isNewest }) => isNewest) ?? {};
  const members = versions.map((_, i) => i + 1);
  const lagging = members.filter((id) => versions[id - 1]?.value !== newest);
  const classify = (level: Level, id: number): ReadOutcome => classifyRead(readResults[level][id - 1], newest);
  const describeReadsAt = (ids: readonly number[]): string => {
    const isStale = (level: Level): boolean => ids.some((id) => classify(level, id) === 'old');
    const sentences = describeReads(ids, ids === members ? 'everywhere' : 'there', classify);
    if (newestLevel === 'weak' && isStale('causal')) sentences.push('Causal reads do not see weak writes.');
    else if (newestLevel !== 'strong' && isStale('strong'))
      sentences.push('Strong reads promise only to find strong writes.');
    return sentences.join(' ');
  };
  if (lagging.length > 0)
    return {
      headline: `${formatList(lagging.map(memberName))} ${lagging.length === 1 ? 'lacks' : 'lack'} x = ${newest}.`,
      detail: describeReadsAt(lagging),
    };
  const minority = minorityMembers(members.length, leftSideSize);
  const isUsual = (level: Level, id: number): boolean =>
    readResults[level][id - 1]?.value === (level === 'strong' && minority.includes(id) ? null : newest);
  const headline = `${leftSideSize > 0 ? 'The network is cut. ' : ''}All replicas have x = ${newest}`;
  if (!LEVELS.every((level) => members.every((id) => isUsual(level, id))))
    return { headline: `${headline}.`, detail: describeReadsAt(members) };
  if (leftSideSize > 0) {
    const minoritySentence = `${formatList(minority.map(memberName))} ${minority.length === 1 ? 'is' : 'are'} a minority.`;
    return {
      headline: `${headline}.`,
      detail: `${minoritySentence} Strong reads are refused there, because the others may write something new.`,
    };
  }
  const latencyUs = readResults.strong[0]?.latencyUs ?? 0;
  return {
    headline: `${headline}, so all levels answer the same.`,
    detail: `Only the latency differs: a strong read asks a majority, which takes ${Math.round(latencyUs / 1_000)}\u00a0ms at A.`,
  };
}

function describeRejection(
  action: Extract<Action, { type: 'write' }>,
  { versions, leftSideSize }: RegisterSnapshot,
): Caption {
  const reachableCount = action.member <= leftSideSize ? leftSideSize : versions.length - leftSideSize;
  const quorumSize = Math.floor(versions.length / 2) + 1;
  // Just after the network has healed, a replica may refuse although it reaches a majority.
  const reason =
    reachableCount < quorumSize
      ? `It reaches ${reachableCount} of ${versions.length} replicas and needs ${quorumSize}. `
      : '';
  return {
    headline: `${memberName(action.member)} refuses the ${action.level} write.`,
    detail: `${reason}Nothing was written.`,
  };
}

/** What a read returns, compared with the newest version that any replica has. Captions list them in this order. */
const OUTCOME_TEXTS = {
  newest: 'find it',
  waits: 'find it after a wait',
  newer: 'find a newer write',
  old: 'answer something old',
  rejected: 'are refused',
} as const;

type ReadOutcome = keyof typeof OUTCOME_TEXTS;

/** Describes reads at these replicas, which `place` refers to. Levels with the same outcomes share a sentence. */
function describeReads(
  ids: readonly number[],
  place: string,
  classify: (level: Level, id: number) => ReadOutcome,
): string[] {
  const groups = new Map<string, Level[]>();
  for (const level of LEVELS) {
    const key = ids.map((id) => classify(level, id)).join();
    groups.set(key, [...(groups.get(key) ?? []), level]);
  }
  return [...groups.values()].map((levels) => {
    const parts = Object.entries(OUTCOME_TEXTS).flatMap(([outcome, text]) => {
      const matching = ids.filter((id) => classify(levels[0] as Level, id) === outcome);
      if (matching.length === 0) return [];
      return matching.length === ids.length ? `${text} ${place}` : `${text} at ${formatList(matching.map(memberName))}`;
    });
    return `${capitalize(formatList(levels))} reads ${parts.join(', but ')}.`;
  });
}

function classifyRead(result: ReadResult | undefined, newest: string): ReadOutcome {
  if (result === undefined || result.type === 'rejected') return 'rejected';
  if (result.type === 'old') return 'old';
  // A write that is still in progress can take effect while the read waits.
  if (result.value !== newest) return 'newer';
  // The table shows whole milliseconds.
  return Math.round(result.latencyUs / 1_000) > 0 ? 'waits' : 'newest';
}

/** Returns the members on the smaller side of the partition. */
function minorityMembers(memberCount: number, leftSideSize: number): number[] {
  const ids = Array.from({ length: memberCount }, (_, i) => i + 1);
  return leftSideSize <= memberCount / 2 ? ids.slice(0, leftSideSize) : ids.slice(leftSideSize);
}

function formatList(words: readonly string[]): string {
  // A non-breaking space keeps the last two words on one line.
  return new Intl.ListFormat('en-GB').format(words).replace(/ (?=\S+$)/, '\u00a0');
}
