/** The hash, list and set commands. */
import {
  addFloats,
  addInt64,
  BlockedCommand,
  type CommandCall,
  type Commands,
  failArity,
  failSyntax,
  parseDouble,
  parseInt64,
  parseInteger,
  parseNonNegative,
  parseScanArguments,
  parseTimeout,
  toPairs,
  toSliceBounds,
} from './command.ts';
import { fail, NULL_ARRAY, OK, type Reply } from './resp.ts';

// ── Hashes ────────────────────────────────────────────────────────────────────────────────────────────────────────

/** Each entry is `[arity, handler]`. As in Redis, the arity includes the command name, and -n means at least n. */
export const HASH_COMMANDS: Commands = {
  hset: [-4, (call, key, ...args) => setFields(call, key, args, 'hset')],
  hmset: [-4, (call, key, ...args) => (setFields(call, key, args, 'hmset'), OK)],
  hsetnx: [
    4,
    (call, key, ...args) => (call.db.getOrEmpty(key, 'hash').has(args[0] ?? '') ? 0 : setFields(call, key, args)),
  ],
  hget: [3, ({ db }, key, field) => db.getOrEmpty(key, 'hash').get(field) ?? null],
  hmget: [-3, ({ db }, key, ...fields) => fields.map((field) => db.getOrEmpty(key, 'hash').get(field) ?? null)],
  hgetall: [2, ({ db }, key) => ({ type: 'map', pairs: [...db.getOrEmpty(key, 'hash')] })],
  hkeys: [2, ({ db }, key) => [...db.getOrEmpty(key, 'hash').keys()]],
  hvals: [2, ({ db }, key) => [...db.getOrEmpty(key, 'hash').values()]],
  hlen: [2, ({ db }, key) => db.getOrEmpty(key, 'hash').size],
  hexists: [3, ({ db }, key, field) => Number(db.getOrEmpty(key, 'hash').has(field))],
  hstrlen: [3, ({ db }, key, field) => db.getOrEmpty(key, 'hash').get(field)?.length ?? 0],
  hdel: [-3, (call, key, ...fields) => removeFrom(call, key, 'hash', fields)],
  hincrby: [
    4,
    (call, key, field, incrementText) => {
      const increment = parseInt64(incrementText);
      const sum = addInt64(
        parseInt64(call.db.getOrEmpty(key, 'hash').get(field) ?? '0', 'hash value is not an integer'),
        increment,
      );
      setFields(call, key, [field, String(sum)]);
      return sum;
    },
  ],
  hincrbyfloat: [
    4,
    (call, key, field, increment) => {
      if (!Number.isFinite(parseDouble(increment))) fail('value is NaN or Infinity');
      const oldValue = call.db.getOrEmpty(key, 'hash').get(field) ?? '0';
      parseDouble(oldValue, 'hash value is not a float');
      const sum = addFloats(oldValue, increment);
      setFields(call, key, [field, sum]);
      return sum;
    },
  ],
  hscan: [
    -3,
    ({ db }, key, ...args) => {
      const { matches } = parseScanArguments(args);
      return ['0', [...db.getOrEmpty(key, 'hash')].filter(([field]) => matches(field)).flat()];
    },
  ],
};

function setFields({ db }: CommandCall, key: string, args: readonly string[], command = 'hset'): number {
  if (args.length % 2 === 1) failArity(command);
  const hash = db.getOrEmpty(key, 'hash');
  const oldSize = hash.size;
  for (const [field, value] of toPairs(args)) hash.set(field, value);
  db.store(key, 'hash', hash);
  return hash.size - oldSize;
}

function removeFrom({ db }: CommandCall, key: string, kind: 'hash' | 'set', names: readonly string[]): number {
  const collection = db.getOrEmpty(key, kind);
  const removedCount = names.filter((name) => collection.delete(name)).length;
  if (removedCount > 0) db.store(key, kind, collection);
  return removedCount;
}

// ── Lists ─────────────────────────────────────────────────────────────────────────────────────────────────────────

type ListEnd = 'left' | 'right';

export const LIST_COMMANDS: Commands = {
  lpush: [-3, (call, key, ...items) => push(call, key, 'left', items)],
  rpush: [-3, (call, key, ...items) => push(call, key, 'right', items)],
  lpushx: [-3, (call, key, ...items) => (call.db.get(key, 'list') ? push(call, key, 'left', items) : 0)],
  rpushx: [-3, (call, key, ...items) => (call.db.get(key, 'list') ? push(call, key, 'right', items) : 0)],
  lpop: [-2, createPopHandler('lpop', 'left')],
  rpop: [-2, createPopHandler('rpop', 'right')],
  blpop: [-3, createBlockingPopHandler('blpop', 'left')],
  brpop: [-3, createBlockingPopHandler('brpop', 'right')],
  lmove: [5, (call, from, to, fromEnd, toEnd) => move(call, from, to, parseListEnd(fromEnd), parseListEnd(toEnd))],
  rpoplpush: [3, (call, from, to) => move(call, from, to, 'right', 'left')],
  blmove: [
    6,
    (call, from, to, fromEnd, toEnd, timeout) =>
      move(call, from, to, parseListEnd(fromEnd), parseListEnd(toEnd), parseTimeout(timeout)),
  ],
  brpoplpush: [4, (call, from, to, timeout) => move(call, from, to, 'right', 'left', parseTimeout(timeout))],
  llen: [2, ({ db }, key) => db.getOrEmpty(key, 'list').length],
  lindex: [3, ({ db }, key, index) => db.get(key, 'list')?.at(parseInteger(index)) ?? null],
  lrange: [4, sliceList],
  ltrim: [
    4,
    (call, key, first, last) => {
      call.db.store(key, 'list', sliceList(call, key, first, last));
      return OK;
    },
  ],
  lset: [
    4,
    ({ db }, key, index, item) => {
      const [list, position] = [db.get(key, 'list') ?? fail('no such key'), parseInteger(index)];
      if (list.at(position) === undefined) fail('index out of range');
      db.store(key, 'list', list.with(position, item));
      return OK;
    },
  ],
  linsert: [
    5,
    ({ db }, key, side, pivot, item) => {
      const offset = ['before', 'after'].indexOf(side.toLowerCase());
      const list = offset < 0 ? failSyntax() : db.get(key, 'list');
      if (list === undefined || !list.includes(pivot)) return list === undefined ? 0 : -1;
      db.store(key, 'list', list.toSpliced(list.indexOf(pivot) + offset, 0, item));
      return list.length + 1;
    },
  ],
  lrem: [
    4,
    ({ db }, key, countText, item) => {
      const [count, list] = [parseInteger(countText), db.getOrEmpty(key, 'list')];
      const indexesToRemove = new Set(findPositions(list, item, count < 0).slice(0, Math.abs(count) || Infinity));
      const remaining = list.filter((_, index) => !indexesToRemove.has(index));
      if (indexesToRemove.size > 0) db.store(key, 'list', remaining);
      return indexesToRemove.size;
    },
  ],
  lpos: [-3, findElementPosition],
};

function parseListEnd(text: string): ListEnd {
  const end = text.toLowerCase();
  return end === 'left' || end === 'right' ? end : failSyntax();
}

function push({ db }: CommandCall, key: string, end: ListEnd, items: readonly string[]): number {
  const list = db.getOrEmpty(key, 'list');
  for (const item of items) list[end === 'left' ? 'unshift' : 'push'](item);
  db.store(key, 'list', list);
  return list.length;
}

function pop({ db }: CommandCall, key: string, end: ListEnd, count: number): string[] {
  const list = db.getOrEmpty(key, 'list');
  const items = end === 'left' ? list.splice(0, count) : list.splice(Math.max(0, list.length - count)).reverse();
  if (items.length > 0) db.store(key, 'list', list);
  return items;
}

function createPopHandler(command: string, end: ListEnd): Commands[string][1] {
  return (call, key, ...rest) => {
    if (rest.length > 1) failArity(command);
    if (rest.length === 0) return pop(call, key, end, 1)[0] ?? null;
    const count = parseNonNegative(rest[0]);
    return call.db.get(key, 'list') === undefined ? NULL_ARRAY : pop(call, key, end, count);
  };
}

function createBlockingPopHandler(command: string, end: ListEnd): Commands[string][1] {
  return (call, ...keys) => {
    const timeoutMs = parseTimeout(keys.pop());
    const key = keys.find((each) => call.db.get(each, 'list') !== undefined);
    if (key !== undefined) return [key, ...pop(call, key, end, 1)];
    return new BlockedCommand({
      kind: 'list',
      keys,
      timeoutMs,
      getRetryCommand: (readyKey) => [command, readyKey, '0'],
      immediateReply: NULL_ARRAY,
    });
  };
}

function move(
  call: CommandCall,
  from: string,
  to: string,
  fromEnd: ListEnd,
  toEnd: ListEnd,
  timeoutMs?: number,
): Reply | BlockedCommand {
  const list = call.db.get(from, 'list');
  if (list === undefined) {
    const getRetryCommand = (): string[] => ['lmove', from, to, fromEnd, toEnd];
    return timeoutMs === undefined
      ? null
      : new BlockedCommand({ kind: 'list', keys: [from], timeoutMs, getRetryCommand, immediateReply: null });
  }
  // Throws if the destination has the wrong type.
  call.db.get(to, 'list');
  // Store the source last, so that a list keeps its expiry when it is both source and destination.
  const item = list[fromEnd === 'left' ? 'shift' : 'pop']() as string;
  push(call, to, toEnd, [item]);
  call.db.store(from, 'list', list);
  return item;
}

function sliceList({ db }: CommandCall, key: string, from: string, to: string): string[] {
  const [first, last, list] = [parseInteger(from), parseInteger(to), db.getOrEmpty(key, 'list')];
  return list.slice(...toSliceBounds(first, last, list.length));
}

function findPositions(list: readonly string[], item: string, isBackwards: boolean): number[] {
  const positions = list.flatMap((each, index) => (each === item ? [index] : []));
  return isBackwards ? positions.reverse() : positions;
}

function findElementPosition({ db }: CommandCall, key: string, item: string, ...options: string[]): Reply {
  let [rank, count, maxLength]: [number, number | null, number] = [1, null, 0];
  while (options.length > 0) {
    const [name, value] = [options.shift()?.toLowerCase(), options.shift()];
    if (name === 'rank') rank = parseInteger(value);
    else if (name === 'count') count = parseNonNegative(value, "COUNT can't be negative");
    else if (name === 'maxlen') maxLength = parseNonNegative(value, "MAXLEN can't be negative");
    else failSyntax();
    if (rank === 0) {
      fail(
        "RANK can't be zero: use 1 to start from the first match, 2 from the second ... or use negative to start from the end of the list",
      );
    }
  }
  const list = db.getOrEmpty(key, 'list');
  const isWithinMaxLength = (index: number): boolean =>
    maxLength === 0 || (rank < 0 ? list.length - 1 - index : index) < maxLength;
  const positions = findPositions(list, item, rank < 0)
    .filter(isWithinMaxLength)
    .slice(Math.abs(rank) - 1);
  return count === null ? (positions[0] ?? null) : positions.slice(0, count || Infinity);
}

// ── Sets ──────────────────────────────────────────────────────────────────────────────────────────────────────────

type SetOperation = (first: Set<string>, others: readonly Set<string>[]) => string[];

const SET_OPERATIONS: Readonly<Record<string, SetOperation>> = {
  sunion: (first, others) => [first, ...others].flatMap((set) => [...set]),
  sinter: (first, others) => [...first].filter((member) => others.every((set) => set.has(member))),
  sdiff: (first, others) => [...first].filter((member) => !others.some((set) => set.has(member))),
};

export const SET_COMMANDS: Commands = {
  sadd: [-3, addMembers],
  srem: [-3, (call, key, ...members) => removeFrom(call, key, 'set', members)],
  scard: [2, ({ db }, key) => db.getOrEmpty(key, 'set').size],
  smembers: [2, ({ db }, key) => ({ type: 'set', items: listMembers(db.getOrEmpty(key, 'set')) })],
  sismember: [3, ({ db }, key, member) => Number(db.getOrEmpty(key, 'set').has(member))],
  smismember: [-3, ({ db }, key, ...members) => members.map((member) => Number(db.getOrEmpty(key, 'set').has(member)))],
  sscan: [
    -3,
    ({ db }, key, ...args) => ['0', listMembers(db.getOrEmpty(key, 'set')).filter(parseScanArguments(args).matches)],
  ],
  smove: [
    4,
    (call, from, to, member) => {
      const source = call.db.get(from, 'set');
      if (source !== undefined) call.db.get(to, 'set');
      if (source?.has(member) !== true) return 0;
      if (from !== to) removeFrom(call, from, 'set', [member]);
      addMembers(call, to, member);
      return 1;
    },
  ],
  spop: [
    -2,
    (call, key, ...rest) => {
      if (rest.length > 1) failSyntax();
      const members = pickRandomMembers(call, key, parseNonNegative(rest[0] ?? '1'));
      call.aofCommand = ['srem', key, ...members];
      removeFrom(call, key, 'set', members);
      return rest.length === 0 ? (members[0] ?? null) : { type: 'set', items: members };
    },
  ],
  srandmember: [
    -2,
    (call, key, ...rest) => {
      if (rest.length > 1) failSyntax();
      const members = pickRandomMembers(call, key, parseInteger(rest[0] ?? '1'));
      return rest.length === 0 ? (members[0] ?? null) : members;
    },
  ],
  ...Object.fromEntries(
    Object.entries(SET_OPERATIONS).flatMap(([name, combine]) => Object.entries(createSetOperation(name, combine))),
  ),
};

function addMembers({ db }: CommandCall, key: string, ...members: string[]): number {
  const set = db.getOrEmpty(key, 'set');
  const oldSize = set.size;
  for (const member of members) set.add(member);
  if (set.size > oldSize) db.store(key, 'set', set);
  return set.size - oldSize;
}

/** Lists a set's members. Redis guarantees no order, but keeps small integer sets sorted. */
function listMembers(set: ReadonlySet<string>): string[] {
  const members = [...set];
  return members.every((member) => /^-?\d+$/.test(member)) ? members.sort((a, b) => Number(a) - Number(b)) : members;
}

/** Picks random members: distinct ones for a positive count, and with replacement for a negative count. */
function pickRandomMembers({ db, randomInt }: CommandCall, key: string, count: number): string[] {
  const members = [...db.getOrEmpty(key, 'set')];
  const chosen: string[] = [];
  while (chosen.length < Math.abs(count) && members.length > 0) {
    const index = randomInt(members.length);
    chosen.push(...(count < 0 ? members.slice(index, index + 1) : members.splice(index, 1)));
  }
  return chosen;
}

function createSetOperation(name: string, combine: SetOperation): Commands {
  const combineSets = ({ db }: CommandCall, keys: readonly string[]): Set<string> => {
    const [first = new Set<string>(), ...others] = keys.map((key) => db.getOrEmpty(key, 'set'));
    return new Set(combine(first, others));
  };
  const combineAndStore = (call: CommandCall, target: string, ...keys: string[]): number => {
    const result = combineSets(call, keys);
    call.db.remove(target);
    call.db.store(target, 'set', result);
    return result.size;
  };
  return {
    [name]: [-2, (call, ...keys) => ({ type: 'set', items: listMembers(combineSets(call, keys)) })],
    [`${name}store`]: [-3, combineAndStore],
  };
}
