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
  const { versions, readResults, leftSideSize, writeStatus } = snapshot;
  const newest = versions.find(({ isNewest }) => isNewest)?.value ?? '';
  const laggingIndexes = versions.flatMap(({ isNewest }, i) => (isNewest ? [] : [i]));
  if (lastAction?.type === 'write' && writeStatus === 'rejected') return describeRejection(lastAction, snapshot);
  if (writeStatus === 'unknown') {
    return {
      headline: 'Nobody can tell yet whether the write counts.',
      detail: 'It may take effect now, later or never.',
    };
  }
  if (laggingIndexes.length > 0) {
    const names = laggingIndexes.map((i) => memberName(i + 1));
    const verb = names.length === 1 ? 'lacks' : 'lack';
    return {
      headline: `${formatList(names)} ${verb} x = ${newest}.`,
      detail: describeLaggingReads(readResults, laggingIndexes, leftSideSize),
    };
  }
  if (leftSideSize > 0) {
    const minorityNames = minorityMembers(versions.length, leftSideSize).map(memberName);
    const minoritySentence = `${formatList(minorityNames)} ${minorityNames.length === 1 ? 'is' : 'are'} a minority.`;
    return {
      headline: `The network is cut. All replicas still have x = ${newest}.`,
      detail: `${minoritySentence} Strong reads are refused there, because the others may write something new.`,
    };
  }
  const latencyUs = readResults.strong[0]?.latencyUs ?? 0;
  return {
    headline: `All replicas have x = ${newest}, so all levels answer the same.`,
    detail: `Only the latency differs: a strong read asks a majority, which takes ${Math.round(latencyUs / 1_000)}\u00a0ms here.`,
  };
}

function describeRejection(
  action: Extract<Action, { type: 'write' }>,
  { versions, leftSideSize }: RegisterSnapshot,
): Caption {
  const reachableCount = action.member <= leftSideSize ? leftSideSize : versions.length - leftSideSize;
  const quorumSize = Math.floor(versions.length / 2) + 1;
  return {
    headline: `${memberName(action.member)} refuses the ${action.level} write.`,
    detail: `It reaches ${reachableCount} of ${versions.length} replicas and needs ${quorumSize}. Nothing was written.`,
  };
}

/** A read returns a stale value (`old`), is `rejected`, or returns the `newest` value, possibly delayed (`waits`). */
type ReadOutcome = 'old' | 'rejected' | 'waits' | 'newest';

const OUTCOME_TEXTS: { readonly [outcome in ReadOutcome]: string } = {
  old: 'answer something old',
  rejected: 'are refused',
  waits: 'find it after a wait',
  newest: 'find it',
};

/** Describes what reads return at the replicas that lack the newest version. */
function describeLaggingReads(
  readResults: RegisterSnapshot['readResults'],
  laggingIndexes: readonly number[],
  leftSideSize: number,
): string {
  const outcomesAt = (level: Level): ReadOutcome[] => laggingIndexes.map((i) => classifyRead(readResults[level][i]));
  // Levels with the same results at every replica share a sentence.
  const groups = new Map<string, Level[]>();
  for (const level of LEVELS)
    groups.set(outcomesAt(level).join(), [...(groups.get(outcomesAt(level).join()) ?? []), level]);
  const sentences = [...groups.values()].map((levels) => {
    const outcomes = outcomesAt(levels[0] as Level);
    const kinds = (['newest', 'waits', 'old', 'rejected'] as const).filter((outcome) => outcomes.includes(outcome));
    const listReplicas = (outcome: ReadOutcome): string =>
      formatList(laggingIndexes.filter((_, i) => outcomes[i] === outcome).map((i) => memberName(i + 1)));
    const parts = kinds.map((outcome) =>
      kinds.length > 1
        ? `${OUTCOME_TEXTS[outcome]} at ${listReplicas(outcome)}`
        : `${OUTCOME_TEXTS[outcome]}${outcome === 'old' ? ' there' : ''}`,
    );
    return `${capitalize(formatList(levels))} reads ${parts.join(', but ')}.`;
  });
  const isStrongReadStale = outcomesAt('strong').includes('old') && leftSideSize > 0;
  return [...sentences, ...(isStrongReadStale ? ['Strong reads promise only to find strong writes.'] : [])].join(' ');
}

function classifyRead(result: ReadResult | undefined): ReadOutcome {
  if (result === undefined || result.type === 'rejected') return 'rejected';
  if (result.type === 'old') return 'old';
  return result.latencyUs > 0 ? 'waits' : 'newest';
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
