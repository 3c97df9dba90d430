/** The Redis stream commands. Consumer groups are not simulated. */
import { BlockedCommand, type CommandCall, type Commands, failArity, failSyntax, parseInteger } from './command.ts';
import type { Stream, StreamEntry } from './database.ts';
import { fail, NULL_ARRAY, type Reply } from './resp.ts';

/** A stream ID is stored as one bigint: the time in the upper 64 bits, and the sequence number in the lower 64. */
const MAX_ID_PART = 2n ** 64n - 1n;
const MAX_ID = 2n ** 128n - 1n;
/**
 * The number of entries per block. Approximate trimming (`~`) removes only whole blocks. Real Redis also limits a block
 * to 4 KiB; that limit is not simulated.
 */
const BLOCK_ENTRIES = 100;

export const STREAM_COMMANDS: Commands = {
  xadd: [-5, addEntry],
  xlen: [2, ({ db }, key) => db.getOrEmpty(key, 'stream').entries.length],
  xrange: [-4, (call, key, from, to, ...options) => readRange(call, key, from, to, options, false)],
  xrevrange: [-4, (call, key, to, from, ...options) => readRange(call, key, from, to, options, true)],
  xread: [-4, readStreams],
  xtrim: [
    -4,
    (call, key, ...args) => {
      const { trimStrategy } = parseTrimOptions(args);
      if (args.length > 0) failSyntax();
      if (trimStrategy === null) fail('syntax error, XTRIM must be called with a trimming strategy');
      return removeEntries(call, key, trimStrategy(call.db.getOrEmpty(key, 'stream')));
    },
  ],
  xdel: [
    -3,
    (call, key, ...idTexts) => {
      const stream = call.db.get(key, 'stream');
      if (stream === undefined) return 0;
      const ids = idTexts.map((text) => parseId(text));
      const entriesToDelete = stream.entries.filter(({ id }) => ids.includes(id));
      return removeEntries(call, key, entriesToDelete);
    },
  ],
};

function parseId(text: string, defaultSequence = 0n): bigint {
  const [, time, sequence = defaultSequence] = /^(\d{1,20})(?:-(\d{1,20}))?$/.exec(text) ?? [];
  if (time === undefined || BigInt(time) > MAX_ID_PART || BigInt(sequence) > MAX_ID_PART) {
    fail('Invalid stream ID specified as stream command argument');
  }
  return (BigInt(time) << 64n) | BigInt(sequence);
}

function formatId(id: bigint): string {
  return `${id >> 64n}-${id & MAX_ID_PART}`;
}

function toReply(entries: readonly StreamEntry[]): Reply[] {
  return entries.map(({ id, fields }) => [formatId(id), fields]);
}

function removeEntries({ db }: CommandCall, key: string, entries: readonly StreamEntry[]): number {
  if (entries.length === 0) return 0;
  const [stream, removed] = [db.getOrEmpty(key, 'stream'), new Set(entries)];
  stream.entries = stream.entries.filter((entry) => !removed.has(entry));
  db.store(key, 'stream', stream);
  return removed.size;
}

/** Returns the entries to trim. */
type TrimStrategy = (stream: Stream) => StreamEntry[];

/** Parses the options of `XADD` and `XTRIM`, and removes them from the start of `args`. */
function parseTrimOptions(args: string[]): {
  readonly trimStrategy: TrimStrategy | null;
  readonly shouldCreate: boolean;
} {
  let countExcess: ((entries: readonly StreamEntry[]) => number) | null = null;
  let [shouldCreate, isApproximate, limit]: [boolean, boolean, number | null] = [true, false, null];
  while (args.length > 1 && /^(?:maxlen|minid|limit|nomkstream)$/i.test(args[0] ?? '')) {
    const option = args.shift()?.toLowerCase();
    if (option === 'nomkstream') shouldCreate = false;
    else if (option === 'limit') limit = parseNonNegativeOption(args.shift(), 'LIMIT');
    else {
      if (countExcess !== null) fail('syntax error, MAXLEN and MINID options at the same time are not compatible');
      if (args.length > 1 && /^[~=]$/.test(args[0] ?? '')) isApproximate = args.shift() === '~';
      const bound = option === 'maxlen' ? parseNonNegativeOption(args.shift(), 'MAXLEN') : parseId(args.shift() ?? '');
      countExcess = (entries) =>
        typeof bound === 'number' ? Math.max(0, entries.length - bound) : entries.filter(({ id }) => id < bound).length;
    }
  }
  if (limit && countExcess === null) fail('syntax error, LIMIT cannot be used without specifying a trimming strategy');
  if (limit !== null && !isApproximate) fail('syntax error, LIMIT cannot be used without the special ~ option');
  const selectEntriesToTrim: TrimStrategy = ({ entries }) => {
    const maxTrimmed = isApproximate ? (limit ?? 100 * BLOCK_ENTRIES) || Infinity : Infinity;
    const excess = entries.slice(0, Math.min(countExcess?.(entries) ?? 0, maxTrimmed));
    const getBlock = ({ ordinal }: StreamEntry): number => Math.floor(ordinal / BLOCK_ENTRIES);
    const firstKeptEntry = entries[excess.length];
    return isApproximate && firstKeptEntry !== undefined
      ? excess.filter((entry) => getBlock(entry) < getBlock(firstKeptEntry))
      : excess;
  };
  return { trimStrategy: countExcess === null ? null : selectEntriesToTrim, shouldCreate };
}

function parseNonNegativeOption(text: string | undefined, option: string): number {
  const value = parseInteger(text);
  return value < 0 ? fail(`The ${option} argument must be >= 0.`) : value;
}

function addEntry(call: CommandCall, key: string, ...args: string[]): Reply {
  const { trimStrategy, shouldCreate } = parseTrimOptions(args);
  const [idText = '*', ...fields] = args;
  const minId = idText === '*' ? BigInt(call.nowMs) << 64n : parseId(idText.replace(/^(\d+)-\*$/, '$1'));
  if (fields.length === 0 || fields.length % 2 === 1) failArity('xadd');
  if (minId === 0n && !idText.endsWith('*')) fail('The ID specified in XADD must be greater than 0-0');
  if (!shouldCreate && call.db.get(key, 'stream') === undefined) return null;
  const stream = call.db.getOrEmpty(key, 'stream');
  const id = minId > stream.lastId ? minId : stream.lastId + 1n;
  if (idText !== '*' && (idText.endsWith('*') ? id >> 64n !== minId >> 64n : id !== minId)) {
    fail('The ID specified in XADD is equal or smaller than the target stream top item');
  }
  if (id > MAX_ID) fail('The stream has exhausted the last possible ID, unable to add more items');
  stream.entries.push({ id, fields, ordinal: stream.addedCount++ });
  stream.lastId = id;
  call.db.store(key, 'stream', stream);
  removeEntries(call, key, trimStrategy?.(stream) ?? []);
  return formatId(id);
}

function parseBound(text: string, isStart: boolean): bigint {
  if (text === '-' || text === '+') return text === '-' ? 0n : MAX_ID;
  const isExclusive = text.startsWith('(');
  const id =
    parseId(text.slice(Number(isExclusive)), isStart ? 0n : MAX_ID_PART) + (isExclusive ? (isStart ? 1n : -1n) : 0n);
  return id >= 0n && id <= MAX_ID ? id : fail(`invalid ${isStart ? 'start' : 'end'} ID for the interval`);
}

function readRange(
  { db }: CommandCall,
  key: string,
  from: string,
  to: string,
  options: string[],
  isReversed: boolean,
): Reply {
  const [first, last] = [parseBound(from, true), parseBound(to, false)];
  let count = Infinity;
  while (options.length > 0)
    count = options.shift()?.toLowerCase() === 'count' ? parseInteger(options.shift()) : failSyntax();
  const stream = db.get(key, 'stream');
  if (stream === undefined) return [];
  const entries = stream.entries.filter(({ id }) => id >= first && id <= last);
  return count <= 0 ? NULL_ARRAY : toReply((isReversed ? entries.reverse() : entries).slice(0, count));
}

function readStreams({ db }: CommandCall, ...args: string[]): Reply | BlockedCommand {
  let [count, timeoutMs]: [number, number | null] = [0, null];
  for (let option = args.shift()?.toLowerCase(); option !== 'streams'; option = args.shift()?.toLowerCase()) {
    if (option === 'count') count = Math.max(0, parseInteger(args.shift()));
    else if (option === 'block') timeoutMs = parseInteger(args.shift(), 'timeout is not an integer or out of range');
    else failSyntax();
    if ((timeoutMs ?? 0) < 0) fail('timeout is negative');
  }
  if (args.length === 0) failSyntax();
  if (args.length % 2 === 1)
    fail("Unbalanced XREAD list of streams: for each stream key an ID or '$' must be specified.");
  const keys = args.splice(0, args.length / 2);
  const streamReads = keys.map((key, index) => {
    const { entries, lastId } = db.getOrEmpty(key, 'stream');
    const after = args[index] === '$' ? lastId : parseId(args[index] as string);
    return { key, after, newEntries: entries.filter(({ id }) => id > after).slice(0, count || Infinity) };
  });
  const pairs = streamReads.flatMap(({ key, newEntries }): [Reply, Reply][] =>
    newEntries.length > 0 ? [[key, toReply(newEntries)]] : [],
  );
  if (pairs.length > 0) return { type: 'streams', pairs };
  if (timeoutMs === null) return NULL_ARRAY;
  const getRetryCommand = (key: string): string[] => {
    const afterId = formatId(streamReads[keys.indexOf(key)]?.after ?? 0n);
    return ['xread', 'count', String(count), 'block', '0', 'streams', key, afterId];
  };
  return new BlockedCommand({ kind: 'stream', keys, timeoutMs, getRetryCommand, immediateReply: NULL_ARRAY });
}
