/** The simulated Redis server's sorted-set commands. */
import {
  BlockedCommand,
  type CommandCall,
  type Commands,
  failSyntax,
  parseDouble,
  parseInteger,
  parseNonNegative,
  parseScanArguments,
  parseTimeout,
  toPairs,
  toSliceBounds,
} from './command.ts';
import type { ScoredMember, SortedSet } from './database.ts';
import { doubleReply, fail, formatNumber, NULL_ARRAY, type Reply } from './resp.ts';

/** Whether the bounds of a range are ranks, scores or member names. */
type RangeKind = 'rank' | 'score' | 'lex';

/** Each entry is `[arity, handler]`. As in Redis, the arity includes the command name, and -n means at least n. */
export const SORTED_SET_COMMANDS: Commands = {
  zadd: [-4, addMembers],
  zincrby: [4, (call, key, increment, member) => addMembers(call, key, 'incr', increment, member)],
  zrem: [-3, (call, key, ...members) => removeMembers(call, key, members)],
  zcard: [2, ({ db }, key) => db.getOrEmpty(key, 'zset').sortedMembers.length],
  zscore: [3, getScore],
  zmscore: [-3, (call, key, ...members) => members.map((member) => getScore(call, key, member))],
  zrank: [3, (call, key, member) => getRank(call, key, member, false)],
  zrevrank: [3, (call, key, member) => getRank(call, key, member, true)],
  zcount: [4, (call, key, min, max) => selectRange(call, key, 'score', min, max).length],
  zlexcount: [4, (call, key, min, max) => selectRange(call, key, 'lex', min, max).length],
  zrange: [-4, createRangeHandler(null, null)],
  zrevrange: [-4, createRangeHandler('rank', true)],
  zrangebyscore: [-4, createRangeHandler('score', false)],
  zrevrangebyscore: [-4, createRangeHandler('score', true)],
  zrangebylex: [-4, createRangeHandler('lex', false)],
  zrevrangebylex: [-4, createRangeHandler('lex', true)],
  zremrangebyrank: [4, createRemoveHandler('rank')],
  zremrangebyscore: [4, createRemoveHandler('score')],
  zremrangebylex: [4, createRemoveHandler('lex')],
  zpopmin: [-2, createPopHandler(false)],
  zpopmax: [-2, createPopHandler(true)],
  bzpopmin: [-3, createBlockingPopHandler('bzpopmin', false)],
  bzpopmax: [-3, createBlockingPopHandler('bzpopmax', true)],
  zscan: [
    -3,
    ({ db }, key, ...args) => {
      const { matches } = parseScanArguments(args);
      const items = db.getOrEmpty(key, 'zset').sortedMembers.filter(({ member }) => matches(member));
      return ['0', items.flatMap(({ member, score }) => [member, formatNumber(score, 17)])];
    },
  ],
};

/** Returns the member's index in the sorted order, or the index at which it would be inserted. */
function findIndex({ sortedMembers }: SortedSet, member: string, score: number): number {
  let [low, high] = [0, sortedMembers.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    const other = sortedMembers[middle] as ScoredMember;
    if (other.score < score || (other.score === score && other.member < member)) low = middle + 1;
    else high = middle;
  }
  return low;
}

function deleteMember(set: SortedSet, member: string): boolean {
  const score = set.scores.get(member);
  if (score !== undefined) set.sortedMembers.splice(findIndex(set, member, score), 1);
  return set.scores.delete(member);
}

function addMembers({ db }: CommandCall, key: string, ...args: string[]): Reply {
  const flags = new Set<string>();
  while (/^(?:nx|xx|gt|lt|ch|incr)$/i.test(args[0] ?? '')) flags.add((args.shift() as string).toLowerCase());
  if (args.length === 0 || args.length % 2 === 1) failSyntax();
  if (flags.has('nx') && flags.has('xx')) fail('XX and NX options at the same time are not compatible');
  if (['nx', 'gt', 'lt'].filter((flag) => flags.has(flag)).length > 1) {
    fail('GT, LT, and/or NX options at the same time are not compatible');
  }
  if (flags.has('incr') && args.length > 2) fail('INCR option supports a single increment-element pair');
  const scoredMembers = toPairs(args).map(([score, member]) => [parseDouble(score), member] as const);
  const set = db.getOrEmpty(key, 'zset');
  const oldSize = set.scores.size;
  let [changedCount, lastScore]: [number, Reply] = [0, null];
  for (const [operand, member] of scoredMembers) {
    const oldScore = set.scores.get(member);
    if (flags.has(oldScore === undefined ? 'xx' : 'nx')) continue;
    const score = operand + (flags.has('incr') ? (oldScore ?? 0) : 0);
    if (Number.isNaN(score)) fail('resulting score is not a number (NaN)');
    if (oldScore !== undefined && ((flags.has('gt') && score <= oldScore) || (flags.has('lt') && score >= oldScore)))
      continue;
    lastScore = doubleReply(score);
    if (score === oldScore) continue;
    deleteMember(set, member);
    set.sortedMembers.splice(findIndex(set, member, score), 0, { member, score });
    set.scores.set(member, score);
    changedCount++;
  }
  if (changedCount > 0) db.store(key, 'zset', set);
  if (flags.has('incr')) return lastScore;
  return flags.has('ch') ? changedCount : set.scores.size - oldSize;
}

function removeMembers({ db }: CommandCall, key: string, members: readonly string[]): number {
  const set = db.getOrEmpty(key, 'zset');
  const removedCount = members.filter((member) => deleteMember(set, member)).length;
  if (removedCount > 0) db.store(key, 'zset', set);
  return removedCount;
}

function getScore({ db }: CommandCall, key: string, member: string): Reply {
  const score = db.getOrEmpty(key, 'zset').scores.get(member);
  return score === undefined ? null : doubleReply(score);
}

function getRank({ db }: CommandCall, key: string, member: string, isReversed: boolean): Reply {
  const set = db.getOrEmpty(key, 'zset');
  const score = set.scores.get(member);
  if (score === undefined) return null;
  const rank = findIndex(set, member, score);
  return isReversed ? set.sortedMembers.length - 1 - rank : rank;
}

/** Returns a predicate for one bound of a range. `side` is 1 for the lower bound, and -1 for the upper bound. */
function parseBound(rangeKind: 'score' | 'lex', text: string, side: 1 | -1): (item: ScoredMember) => boolean {
  const isExclusive = text.startsWith('(');
  const isWithinBound = <Type>(value: Type, limit: Type): boolean =>
    value === limit ? !isExclusive : value > limit === side > 0;
  if (rangeKind === 'score') {
    const limit = parseDouble(text.slice(Number(isExclusive)) || '0', 'min or max is not a float');
    return ({ score }) => isWithinBound(score, limit);
  }
  if (text === '-' || text === '+') return () => (text === '-') === side > 0;
  if (!isExclusive && !text.startsWith('[')) fail('min or max not valid string range item');
  return ({ member }) => isWithinBound(member, text.slice(1));
}

/** Returns the members between two bounds. */
function selectRange(
  { db }: CommandCall,
  key: string,
  rangeKind: RangeKind,
  from: string,
  to: string,
  isReversed = false,
): ScoredMember[] {
  const getOrdered = (): ScoredMember[] => {
    const { sortedMembers } = db.getOrEmpty(key, 'zset');
    return isReversed ? sortedMembers.toReversed() : sortedMembers;
  };
  if (rangeKind === 'rank') {
    const [first, last, items] = [parseInteger(from), parseInteger(to), getOrdered()];
    return items.slice(...toSliceBounds(first, last, items.length));
  }
  const boundChecks = [
    parseBound(rangeKind, from, isReversed ? -1 : 1),
    parseBound(rangeKind, to, isReversed ? 1 : -1),
  ];
  return getOrdered().filter((item) => boundChecks.every((isWithinBound) => isWithinBound(item)));
}

function withScores(items: readonly ScoredMember[]): [Reply, Reply][] {
  return items.map(({ member, score }) => [member, doubleReply(score)]);
}

/**
 * Creates the handler of a `ZRANGE` variant. Most variants have a fixed range kind and direction. Pass null to read
 * these from the command's options (`BYSCORE`, `BYLEX`, `REV`) instead.
 */
function createRangeHandler(fixedKind: RangeKind | null, fixedReversed: boolean | null): Commands[string][1] {
  return (call, key, from, to, ...options) => {
    let [rangeKind, isReversed, hasScores, offset, count] = [fixedKind, fixedReversed, false, 0, -1];
    while (options.length > 0) {
      const option = options.shift()?.toLowerCase();
      if (option === 'withscores') hasScores = true;
      else if (option === 'limit' && options.length > 1)
        [offset, count] = [parseInteger(options.shift()), parseInteger(options.shift())];
      else if (option === 'rev' && isReversed === null) isReversed = true;
      else if (option === 'byscore' && rangeKind === null) rangeKind = 'score';
      else if (option === 'bylex' && rangeKind === null) rangeKind = 'lex';
      else failSyntax();
    }
    rangeKind ??= 'rank';
    if (rangeKind === 'rank' && count !== -1) {
      fail('syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX');
    }
    if (rangeKind === 'lex' && hasScores) fail('syntax error, WITHSCORES not supported in combination with BYLEX');
    let items = selectRange(call, key, rangeKind, from, to, isReversed === true);
    if (rangeKind !== 'rank') items = offset < 0 ? [] : items.slice(offset, count < 0 ? Infinity : offset + count);
    return hasScores ? { type: 'scores', pairs: withScores(items) } : items.map(({ member }) => member);
  };
}

function removeItems(call: CommandCall, key: string, items: ScoredMember[]): ScoredMember[] {
  const members = items.map(({ member }) => member);
  removeMembers(call, key, members);
  return items;
}

function createRemoveHandler(rangeKind: RangeKind): Commands[string][1] {
  return (call, key, min, max) => removeItems(call, key, selectRange(call, key, rangeKind, min, max)).length;
}

function pop(call: CommandCall, key: string, isMax: boolean, count: number): [Reply, Reply][] {
  const { sortedMembers } = call.db.getOrEmpty(key, 'zset');
  const items = isMax
    ? sortedMembers.slice(Math.max(0, sortedMembers.length - count)).reverse()
    : sortedMembers.slice(0, count);
  return withScores(removeItems(call, key, items));
}

function createPopHandler(isMax: boolean): Commands[string][1] {
  return (call, key, ...rest) => {
    if (rest.length > 1) failSyntax();
    const pairs = pop(call, key, isMax, parseNonNegative(rest[0] ?? '1'));
    return rest.length === 0 ? pairs.flat(1) : { type: 'scores', pairs };
  };
}

function createBlockingPopHandler(command: string, isMax: boolean): Commands[string][1] {
  return (call, ...keys) => {
    const timeoutMs = parseTimeout(keys.pop());
    const key = keys.find((each) => call.db.get(each, 'zset') !== undefined);
    if (key !== undefined) return [key, ...pop(call, key, isMax, 1).flat(1)];
    return new BlockedCommand({
      kind: 'zset',
      keys,
      timeoutMs,
      getRetryCommand: (readyKey) => [command, readyKey, '0'],
      immediateReply: NULL_ARRAY,
    });
  };
}
