import type { Body } from '../protocol.ts';
import { isObject } from '../protocol.ts';
import { checkLog, type OffsetMessage, type PollResult } from './kafka-checker.ts';
import {
  InvalidReplyError,
  type Invocation,
  isArray,
  isInteger,
  readField,
  type SendRequest,
  type Session,
  type Workload,
  type WorkloadOptions,
} from './workload.ts';

const DEFAULT_KEY_COUNT = 4;
const DEFAULT_WRITES_PER_KEY = 256;
const MAX_POLLS_IN_DRAIN = 10_000;

/**
 * A Kafka-style workload with one log per key. `send` appends a message. `poll` reads from the client's offset,
 * `commit` stores that offset, and `assign` resumes from the committed offset. At the end, every client reads all logs
 * from the start (`drain`).
 */
export function createLogWorkload({ random, keyCount, maxWritesPerKey }: WorkloadOptions): Workload {
  const activeKeys = Array.from({ length: keyCount ?? DEFAULT_KEY_COUNT }, (_, key) => ({
    key: `${key}`,
    writeCount: 0,
  }));
  const allKeys = activeKeys.map(({ key }) => key);
  let nextMessage = 0;
  const nextSend = (): Invocation => {
    const activeKey = random.pick(activeKeys);
    if (activeKey.writeCount++ >= (maxWritesPerKey ?? DEFAULT_WRITES_PER_KEY)) {
      activeKey.key = `${allKeys.length}`;
      activeKey.writeCount = 1;
      allKeys.push(activeKey.key);
    }
    return { f: 'send', value: { key: activeKey.key, message: nextMessage++ } };
  };
  return {
    createSession: (call) => new LogSession(call, allKeys),
    nextInvocation: () => {
      const roll = random.nextInt(16);
      if (roll < 8) return nextSend();
      if (roll < 14) return { f: 'poll', value: null };
      if (roll < 15) return { f: 'commit', value: null };
      const keys = activeKeys.map(({ key }) => key).filter(() => random.nextInt(2) === 0);
      return { f: 'assign', value: keys.length === 0 ? [random.pick(activeKeys).key] : keys };
    },
    finalRead: { f: 'drain', value: null },
    check: checkLog,
  };
}

class LogSession implements Session {
  readonly #call: SendRequest;
  readonly #allKeys: readonly string[];
  /** The next offset to read, for each assigned key. */
  #nextOffsets: Record<string, number>;
  readonly #highestSeenOffsets = new Map<string, number>();

  constructor(call: SendRequest, allKeys: readonly string[]) {
    this.#call = call;
    this.#allKeys = allKeys;
    this.#nextOffsets = createZeroOffsets(allKeys);
  }

  async perform({ f, value }: Invocation): Promise<unknown> {
    switch (f) {
      case 'send': {
        const { key, message } = value as { key: string; message: unknown };
        const reply = await this.#call({ type: 'send', key, msg: message });
        return readField(reply, 'offset', isInteger, 'an integer');
      }
      case 'poll':
        return [await this.#poll()];
      case 'commit':
        return this.#commit();
      case 'assign':
        return this.#assign(value as string[]);
      default:
        return this.#drain();
    }
  }

  async #poll(): Promise<PollResult> {
    const from = { ...this.#nextOffsets };
    const messages = parseMessages(await this.#call({ type: 'poll', offsets: from }), from);
    for (const [key, pairs] of Object.entries(messages)) {
      if (pairs.length === 0) continue;
      const highest = pairs.reduce((max, [offset]) => Math.max(max, offset), 0);
      this.#nextOffsets[key] = Math.max(this.#nextOffsets[key] ?? 0, highest + 1);
      this.#highestSeenOffsets.set(key, Math.max(this.#highestSeenOffsets.get(key) ?? 0, highest));
    }
    return { from, messages };
  }

  async #commit(): Promise<unknown> {
    const offsets = Object.fromEntries(this.#highestSeenOffsets);
    if (this.#highestSeenOffsets.size > 0) await this.#call({ type: 'commit_offsets', offsets });
    return offsets;
  }

  async #assign(keys: readonly string[]): Promise<unknown> {
    const reply = await this.#call({ type: 'list_committed_offsets', keys });
    const offsets = readField(reply, 'offsets', isOffsets, 'an object of integers by key');
    this.#nextOffsets = Object.fromEntries(keys.map((key) => [key, (offsets[key] ?? -1) + 1]));
    return offsets;
  }

  async #drain(): Promise<PollResult[]> {
    this.#nextOffsets = createZeroOffsets(this.#allKeys);
    const batches: PollResult[] = [];
    while (batches.length < MAX_POLLS_IN_DRAIN) {
      const batch = await this.#poll();
      if (Object.values(batch.messages).every((pairs) => pairs.length === 0)) break;
      batches.push(batch);
    }
    return batches;
  }
}

function createZeroOffsets(keys: readonly string[]): Record<string, number> {
  return Object.fromEntries(keys.map((key) => [key, 0]));
}

function parseMessages(
  reply: Body,
  requestedOffsets: Readonly<Record<string, number>>,
): Record<string, OffsetMessage[]> {
  const messages = readField(reply, 'msgs', isMessages, 'an object of [offset, message] pairs by key');
  const unrequestedKey = Object.keys(messages).find((key) => requestedOffsets[key] === undefined);
  if (unrequestedKey === undefined) return messages;
  throw new InvalidReplyError(
    `answered a poll of ${Object.keys(requestedOffsets).join(', ')} with messages of key ${unrequestedKey}`,
  );
}

function isOffsets(value: unknown): value is Record<string, number> {
  return isObject(value) && Object.values(value).every(isInteger);
}

function isMessages(value: unknown): value is Record<string, OffsetMessage[]> {
  const isPair = (pair: unknown): boolean => isArray(pair) && pair.length === 2 && isInteger(pair[0]);
  return isObject(value) && Object.values(value).every((pairs) => isArray(pairs) && pairs.every(isPair));
}
