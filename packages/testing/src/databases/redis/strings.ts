/** The string commands, and the generic key commands. */
import {
  addFloats,
  addInt64,
  type CommandCall,
  type Commands,
  compileGlob,
  failArity,
  failSyntax,
  parseInt64,
  parseInteger,
  parseScanArguments,
  toPairs,
  toSliceBounds,
} from './command.ts';
import type { Entry } from './database.ts';
import { fail, OK, type Reply, statusReply } from './resp.ts';

/**
 * The expiry options. `ex` (seconds) and `px` (milliseconds) take a TTL. `exat` (seconds) and `pxat` (milliseconds)
 * take a Unix time.
 */
const EXPIRY_OPTIONS = ['ex', 'px', 'exat', 'pxat'];

/** Each entry is `[arity, handler]`. As in Redis, the arity includes the command name, and -n means at least n. */
export const STRING_COMMANDS: Commands = {
  get: [2, ({ db }, key) => db.get(key, 'string') ?? null],
  mget: [-2, ({ db }, ...keys) => keys.map((key) => getStringValue(db.find(key)))],
  set: [-3, set],
  setnx: [3, (call, key, value) => Number(set(call, key, value, 'nx') !== null)],
  setex: [
    4,
    (call, key, time, value) => setWithExpiry(call, key, value, parsePositiveExpiry(call, 'ex', time, 'setex')),
  ],
  psetex: [
    4,
    (call, key, time, value) => setWithExpiry(call, key, value, parsePositiveExpiry(call, 'px', time, 'psetex')),
  ],
  getset: [3, (call, key, value) => set(call, key, value, 'get')],
  getex: [-2, getAndSetExpiry],
  getdel: [
    2,
    ({ db }, key) => {
      const value = db.get(key, 'string') ?? null;
      db.remove(key);
      return value;
    },
  ],
  mset: [-3, (call, ...args) => (setMany(call, 'mset', args), OK)],
  msetnx: [-3, (call, ...args) => Number(setMany(call, 'msetnx', args))],
  incr: [2, (call, key) => incrementBy(call, key, 1n)],
  decr: [2, (call, key) => incrementBy(call, key, -1n)],
  incrby: [3, (call, key, step) => incrementBy(call, key, parseInt64(step))],
  decrby: [3, (call, key, step) => incrementBy(call, key, -parseInt64(step))],
  incrbyfloat: [
    3,
    (call, key, step) => setKeepingExpiry(call, key, addFloats(call.db.get(key, 'string') ?? '0', step)),
  ],
  append: [3, (call, key, suffix) => setKeepingExpiry(call, key, call.db.getOrEmpty(key, 'string') + suffix).length],
  strlen: [2, ({ db }, key) => db.getOrEmpty(key, 'string').length],
  getrange: [
    4,
    ({ db }, key, from, to) => {
      const [first, last, text] = [parseInteger(from), parseInteger(to), db.getOrEmpty(key, 'string')];
      if (first < 0 && last < first) return '';
      return text.slice(...toSliceBounds(first, last < -text.length ? 0 : last, text.length));
    },
  ],
};

export const KEY_COMMANDS: Commands = {
  del: [-2, remove],
  unlink: [-2, remove],
  exists: [-2, ({ db }, ...keys) => keys.filter((key) => db.find(key) !== undefined).length],
  type: [2, ({ db }, key) => statusReply(db.find(key)?.kind ?? 'none')],
  keys: [2, ({ db }, pattern) => db.keys().filter(compileGlob(pattern))],
  dbsize: [1, ({ db }) => db.keys().length],
  flushdb: [-1, (call) => (remove(call, ...call.db.keys()), OK)],
  scan: [-2, scan],
  rename: [3, (call, from, to) => (rename(call, from, to, true), OK)],
  renamenx: [3, (call, from, to) => Number(rename(call, from, to, false))],
  expire: [-3, createExpireHandler('expire', 'ex')],
  pexpire: [-3, createExpireHandler('pexpire', 'px')],
  expireat: [-3, createExpireHandler('expireat', 'exat')],
  pexpireat: [-3, createExpireHandler('pexpireat', 'pxat')],
  ttl: [2, (call, key) => getExpiry(call, key, call.nowMs, 1_000)],
  pttl: [2, (call, key) => getExpiry(call, key, call.nowMs, 1)],
  expiretime: [2, (call, key) => getExpiry(call, key, 0, 1_000)],
  pexpiretime: [2, (call, key) => getExpiry(call, key, 0, 1)],
  persist: [2, (call, key) => Number(clearExpiry(call, key))],
};

function getStringValue(entry: Entry | undefined): string | null {
  return entry?.kind === 'string' ? entry.value : null;
}

function setKeepingExpiry({ db }: CommandCall, key: string, value: string): string {
  db.store(key, 'string', value);
  return value;
}

function setWithExpiry({ db }: CommandCall, key: string, value: string, expiresMs: number | null): Reply {
  db.store(key, 'string', value);
  db.setExpiry(key, expiresMs);
  return OK;
}

function incrementBy(call: CommandCall, key: string, step: bigint): bigint {
  return BigInt(setKeepingExpiry(call, key, String(addInt64(parseInt64(call.db.get(key, 'string') ?? '0'), step))));
}

function parseExpiry({ nowMs }: CommandCall, unit: string, text: string, command: string): number {
  const time = parseInt64(text) * (unit.startsWith('e') ? 1_000n : 1n) + BigInt(unit.endsWith('at') ? 0 : nowMs);
  return BigInt.asIntN(64, time) === time ? Number(time) : fail(`invalid expire time in '${command}' command`);
}

function parsePositiveExpiry(call: CommandCall, unit: string, text: string, command: string): number {
  return parseInt64(text) > 0n
    ? parseExpiry(call, unit, text, command)
    : fail(`invalid expire time in '${command}' command`);
}

/**
 * Parses options. Options in the same group are mutually exclusive. An expiry option takes the next argument as its
 * value.
 */
function parseOptions(words: string[], ...groups: (readonly string[])[]): Map<string, string> {
  const options = new Map<string, string>();
  while (words.length > 0) {
    const name = (words.shift() as string).toLowerCase();
    const group = groups.find((each) => each.includes(name)) ?? failSyntax();
    if (group.some((other) => other !== name && options.has(other))) failSyntax();
    options.set(name, EXPIRY_OPTIONS.includes(name) ? (words.shift() ?? failSyntax()) : '');
  }
  return options;
}

function getExpiryOption(call: CommandCall, options: ReadonlyMap<string, string>, command: string): number | null {
  const unit = EXPIRY_OPTIONS.find((each) => options.has(each));
  return unit === undefined ? null : parsePositiveExpiry(call, unit, options.get(unit) as string, command);
}

function set(call: CommandCall, key: string, value: string, ...words: string[]): Reply {
  const options = parseOptions(words, ['nx', 'xx'], ['get'], [...EXPIRY_OPTIONS, 'keepttl']);
  const expiresMs = getExpiryOption(call, options, 'set');
  const oldValue = options.has('get') ? (call.db.get(key, 'string') ?? null) : undefined;
  const entry = call.db.find(key);
  if (options.has(entry === undefined ? 'xx' : 'nx')) return oldValue ?? null;
  setWithExpiry(call, key, value, options.has('keepttl') ? (entry?.expiresMs ?? null) : expiresMs);
  return oldValue === undefined ? OK : oldValue;
}

function getAndSetExpiry(call: CommandCall, key: string, ...words: string[]): Reply {
  const options = parseOptions(words, [...EXPIRY_OPTIONS, 'persist']);
  const value = call.db.get(key, 'string');
  if (value === undefined) return null;
  const expiresMs = getExpiryOption(call, options, 'getex');
  if (expiresMs !== null) expireAt(call, key, expiresMs);
  else if (options.has('persist')) clearExpiry(call, key);
  return value;
}

function setMany(call: CommandCall, name: 'mset' | 'msetnx', args: readonly string[]): boolean {
  if (args.length % 2 === 1) failArity(name);
  const pairs = toPairs(args);
  if (name === 'msetnx' && pairs.some(([key]) => call.db.find(key) !== undefined)) return false;
  for (const [key, value] of pairs) setWithExpiry(call, key, value, null);
  return true;
}

function remove({ db }: CommandCall, ...keys: string[]): number {
  return keys.filter((key) => db.remove(key)).length;
}

function scan({ db }: CommandCall, ...args: string[]): Reply {
  const { cursor, count, matches, kind } = parseScanArguments(args, true);
  const getEntry = (key: string): Entry => db.find(key) as Entry;
  const remainingKeys = db.keys().filter((key) => getEntry(key).serial >= cursor);
  const nextKey = remainingKeys[count];
  const page = remainingKeys
    .slice(0, count)
    .filter((key) => matches(key) && (kind === null || getEntry(key).kind === kind));
  return [String(nextKey === undefined ? 0 : getEntry(nextKey).serial), page];
}

function rename({ db }: CommandCall, from: string, to: string, canReplace: boolean): boolean {
  const { kind, value, expiresMs } = db.find(from) ?? fail('no such key');
  if (from === to || (!canReplace && db.find(to) !== undefined)) return false;
  db.remove(from);
  db.store(to, kind, value);
  db.setExpiry(to, expiresMs);
  return true;
}

function createExpireHandler(command: string, unit: string): Commands[string][1] {
  return (call, key, time, ...words) => {
    const unknownOption = words.find((word) => !/^(?:nx|xx|gt|lt)$/i.test(word));
    if (unknownOption !== undefined) fail(`Unsupported option ${unknownOption}`);
    const [nx, xx, gt, lt] = ['nx', 'xx', 'gt', 'lt'].map((name) => words.some((word) => word.toLowerCase() === name));
    if (nx && (xx || gt || lt)) fail('NX and XX, GT or LT options at the same time are not compatible');
    if (gt && lt) fail('GT and LT options at the same time are not compatible');
    const expiresMs = parseExpiry(call, unit, time, command);
    const entry = call.db.find(key);
    if (entry === undefined || (entry.expiresMs === null ? xx : nx)) return 0;
    const currentExpiresMs = entry.expiresMs ?? Infinity;
    if ((gt && expiresMs <= currentExpiresMs) || (lt && expiresMs >= currentExpiresMs)) return 0;
    expireAt(call, key, expiresMs);
    return 1;
  };
}

function expireAt({ db, nowMs }: CommandCall, key: string, expiresMs: number): void {
  if (expiresMs <= nowMs) db.remove(key);
  else db.setExpiry(key, expiresMs);
}

function clearExpiry({ db }: CommandCall, key: string): boolean {
  if ((db.find(key)?.expiresMs ?? null) === null) return false;
  db.setExpiry(key, null);
  return true;
}

function getExpiry({ db }: CommandCall, key: string, fromMs: number, unitMs: number): number {
  const entry = db.find(key);
  if (entry === undefined) return -2;
  return entry.expiresMs === null ? -1 : Math.round((entry.expiresMs - fromMs) / unitMs);
}
