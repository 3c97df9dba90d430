/** Checks a history that mixes all consistency levels. Each level is checked against its own guarantees. */

import { LEVELS, type Level } from '../../../registers/index.ts';
import {
  checkCausal,
  checkLinearizable,
  checkSessions,
  type HistoryEvent,
  type Operation,
  pairOperations,
} from '../../checkers/index.ts';
import { type Check, type CheckResult, createEndOfRunCheck } from '../../simulation/search/check.ts';
import { DELETABLE_PREFIX, EXPIRING_PREFIX, type InvocationValue, SIBLINGS_PREFIX } from './workload.ts';

const VALID: CheckResult = { result: 'valid', sentence: '' };

/** Synthetic clients write the initial values. Their process numbers start here, above those of all real clients. */
const FIRST_SYNTHETIC_PROCESS = 10_000_000;

/** The store's initial values, by key. */
type InitialValues = ReadonlyMap<string, number>;

interface ServedOperation {
  readonly operation: Operation;
  /** The request as the client sent it, including the requested level. */
  readonly request: InvocationValue;
  /** The consistency level at which the operation was served, or null if the operation did not succeed. */
  readonly level: Level | null;
  /** The value that was written or read. */
  readonly v: unknown;
}

function extractOperations(history: readonly HistoryEvent[]): ServedOperation[] {
  const eventsByIndex = new Map(history.map((event) => [event.index, event]));
  // `SiblingInvariants` and `ExpiryInvariants` check the other keys.
  const registerOperations = pairOperations(history).filter(
    ({ key }) => !key.startsWith(SIBLINGS_PREFIX) && !key.startsWith(EXPIRING_PREFIX),
  );
  const keys = [...new Set(registerOperations.filter(({ f }) => f !== 'range').map(({ key }) => key))].sort();
  return registerOperations.flatMap((operation) => {
    const request = eventsByIndex.get(operation.invokeIndex)?.value as InvocationValue;
    const response = operation.outcome === 'ok' ? (operation.value as { level: Level; v: unknown }) : null;
    const level = response?.level ?? null;
    if (operation.f === 'range') {
      const reads = response === null ? [] : expandRange(operation.key, keys, operation.value as RangeResponse);
      return reads.map(([key, v]) => ({ operation: { ...operation, f: 'read', key }, request, level, v }));
    }
    const v = operation.f === 'write' ? request.v : (response?.v ?? null);
    return [{ operation, request, level, v }];
  });
}

interface RangeResponse {
  /** The key-value pairs that the range returned. */
  readonly v: readonly (readonly [key: string, v: number])[];
  readonly more: boolean;
}

/** Expands a range read into one read per key in the range, including the keys that were absent. */
function expandRange(prefix: string, keys: readonly string[], { v, more }: RangeResponse): [string, unknown][] {
  const found = new Map(v);
  const lastKey = v.at(-1)?.[0] ?? '';
  const keysInRange = keys.filter((key) => key.startsWith(prefix) && (!more || key <= lastKey));
  return [...new Set([...keysInRange, ...found.keys()])].map((key) => [key, found.get(key) ?? null]);
}

/**
 * Checks that operations at the `strong` level are linearizable among themselves. A write served at a weaker level is
 * treated as having an unknown outcome, even if the client requested `strong`. A strong read may or may not see such a
 * write.
 */
export function strongLinearizable(initialValues: InitialValues = new Map()): Check {
  return createEndOfRunCheck('Linearizability of strong operations', (history) => {
    const operations = extractOperations(history);
    const stronglyReadValues = new Set(
      operations
        .filter(({ operation, level }) => operation.f === 'read' && level === 'strong')
        .map(({ operation, v }) => keyValueId(operation.key, v)),
    );
    const events: (HistoryEvent & { at: number })[] = [...initialValues].flatMap(([key, value]) => {
      const write = { index: 0, process: FIRST_SYNTHETIC_PROCESS, f: 'write', key, value, time: 0, at: -1 } as const;
      return [
        { ...write, type: 'invoke' as const },
        { ...write, type: 'ok' as const },
      ];
    });
    for (const [process, { operation, level, v }] of operations.entries()) {
      const { f, key, invokedAt, completedAt, outcome } = operation;
      if (outcome === 'fail' || (f === 'read' && level !== 'strong')) continue;
      const isStrong = level === 'strong';
      // Omit a write of unknown outcome that no strong read returned. It is safe to assume that it never took effect.
      if (!isStrong && !stronglyReadValues.has(keyValueId(key, v))) continue;
      const event = { index: 0, process, f, key, value: f === 'read' ? null : v, time: 0 } as const;
      events.push({ ...event, type: 'invoke', at: invokedAt });
      if (isStrong) events.push({ ...event, type: 'ok', value: v, at: completedAt });
    }
    events.sort((a, b) => a.at - b.at);
    if (events.length === 2 * initialValues.size)
      return { result: 'unknown', sentence: 'no strong operation succeeded' };
    const indexedEvents = events.map(({ process, type, f, key, value }, index) => ({
      index,
      process,
      type,
      f,
      key,
      value,
      time: 0,
    }));
    const { result, violation, reason } = checkLinearizable(indexedEvents, { model: 'register' });
    return { result, sentence: violation?.sentence ?? reason ?? '' };
  });
}

/**
 * Checks the causal consistency of sessions. An operation is part of a session if it carries the session token and is
 * served at the `causal` or `strong` level. Such operations must take effect in program order. All other writes may
 * take effect at any time after they begin.
 */
export function causalSessions(initialValues: InitialValues = new Map()): Check {
  return createEndOfRunCheck('Causal consistency', (history) => {
    const recorded = extractOperations(history)
      .filter(({ operation }) => !operation.key.startsWith(DELETABLE_PREFIX))
      .flatMap(({ operation, request, level, v }, i) => {
        const { f, key, outcome, invokedAt, completedAt, process } = operation;
        if (outcome === 'fail') return [];
        // Range reads (the requests with a `limit`) are not checked as part of the session.
        const inSession = request.session && (level === 'causal' || level === 'strong') && request.limit === undefined;
        if (inSession) return [{ process, f, key, value: v, outcome, invokedAt, completedAt }];
        if (f === 'read') return [];
        const endOfTime = Number.POSITIVE_INFINITY;
        return [
          {
            process: 1_000_000 + i,
            f,
            key,
            value: v,
            outcome: 'info' as const,
            invokedAt,
            completedAt: endOfTime,
          },
        ];
      });
    for (const [i, [key, value]] of [...initialValues].entries()) {
      if (key.startsWith(DELETABLE_PREFIX) || key.startsWith(SIBLINGS_PREFIX)) continue;
      const write = {
        process: FIRST_SYNTHETIC_PROCESS + i,
        f: 'write',
        key,
        value,
        outcome: 'ok' as const,
        invokedAt: -2,
        completedAt: -1,
      };
      recorded.push(write);
    }
    if (!recorded.some(({ f, outcome }) => f === 'read' && outcome === 'ok')) return VALID;
    const causal = checkCausal(recorded, { model: 'CCv' });
    if (causal.result !== 'valid')
      return { result: causal.result, sentence: causal.violations[0]?.sentence ?? causal.reason ?? '' };
    const sessions = checkSessions(recorded);
    return { result: sessions.result, sentence: sessions.violations[0]?.sentence ?? sessions.reason ?? '' };
  });
}

/** Checks that no read, at any level, finds an initial key missing. Keys that the workload deletes are exempt. */
export function keepsInitialData(initialValues: InitialValues): Check {
  return createEndOfRunCheck('Initial data', (history) => {
    const isPermanent = (key: string) => initialValues.has(key) && !key.startsWith(DELETABLE_PREFIX);
    const emptyRead = extractOperations(history).find(
      ({ operation: { f, key, outcome }, v }) => f === 'read' && outcome === 'ok' && isPermanent(key) && v === null,
    );
    if (emptyRead === undefined) return VALID;
    return invalid(`a ${emptyRead.level} read found nothing at ${emptyRead.operation.key}, which has an initial value`);
  });
}

/**
 * Checks that every response meets the client's minimum consistency level, and that every value read was actually
 * written.
 */
export function validResponses(initialValues: InitialValues = new Map()): Check {
  return createEndOfRunCheck('Honest answers', (history) => {
    const operations = extractOperations(history);
    const writeStartTimes = new Map(
      [...initialValues].map(([key, value]) => [keyValueId(key, value), Number.NEGATIVE_INFINITY]),
    );
    for (const { operation, v } of operations) {
      const { f, key, outcome, invokedAt } = operation;
      if (f === 'write' && outcome !== 'fail') writeStartTimes.set(keyValueId(key, v), invokedAt);
    }
    for (const { operation, request, level, v } of operations) {
      const { f, key, completedAt } = operation;
      if (level === null) continue;
      const minLevel = request.degradeTo ?? request.level;
      if (LEVELS.indexOf(level) < LEVELS.indexOf(minLevel)) {
        return invalid(`a ${f} of ${key} was served at ${level}, but its client requires ${minLevel}`);
      }
      const isWritten =
        v === null || (writeStartTimes.get(keyValueId(key, v)) ?? Number.POSITIVE_INFINITY) < completedAt;
      if (!isWritten)
        return invalid(`a ${level} read found ${JSON.stringify(v)} at ${key}, which nobody had written there`);
    }
    return VALID;
  });
}

function invalid(sentence: string): CheckResult {
  return { result: 'invalid', sentence };
}

function keyValueId(key: string, v: unknown): string {
  return JSON.stringify([key, v]);
}
