/**
 * A conformance check that compares an ordered store with a sorted array. A property test supplies a list of numbers,
 * from which the steps are derived. Throws at the first difference.
 */
import assert from 'node:assert/strict';
import { compareBytes, equalBytes } from '@polder/core/internal';
import type { OrderedStore } from '@polder/core/kv/internal';

/** Key lengths near common limits of stores. LMDB has limits of 511 and 1,978 bytes. */
const KEY_LENGTHS = [
  1, 1, 1, 2, 2, 3, 5, 510, 511, 512, 1_023, 1_024, 1_899, 1_900, 1_901, 1_978, 1_979, 3_800, 3_801, 9_999,
];
const FILL_BYTES = [0x00, 0x01, 0x61, 0xfe, 0xff];
const VALUE_LENGTHS = [0, 1, 7, 63, 64, 300, 4_096, 40_000];
const MAX_SNAPSHOTS = 3;

interface Pair {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

interface StoreUnderTest {
  readonly store: OrderedStore<Uint8Array>;
  /** The reference contents, sorted by key. */
  readonly model: Pair[];
}

/**
 * Runs the operations derived from `numbers` against the store and its snapshots. The generator occasionally yields a
 * random number. The caller can use it to pick an action that must not affect reads, such as starting or failing a
 * commit.
 */
export function* checkOrderedStore(
  store: OrderedStore<Uint8Array>,
  numbers: readonly number[],
): Generator<number, void, void> {
  const choices = new RandomChoices(numbers);
  const targets: StoreUnderTest[] = [{ store, model: [] }];
  while (choices.hasMore) {
    const target = targets[choices.intBelow(targets.length)] as StoreUnderTest;
    const roll = choices.intBelow(16);
    if (roll < 4) put(target, choices.key(), choices.value());
    else if (roll < 5) add(target, choices.key(), choices.value());
    else if (roll < 6) update(target, choices.key(), choices.value());
    else if (roll < 8) remove(target, choices.key());
    else if (roll < 9) removeRange(target, choices.key());
    else if (roll < 10) checkGet(target, choices.key());
    else if (roll < 13)
      checkRange(target, choices.bound(), choices.intBelow(4) === 0 ? null : choices.bound(), choices.intBelow(5));
    else if (roll < 14) yield choices.intBelow(8);
    else if (targets.length <= MAX_SNAPSHOTS)
      targets.push({ store: target.store.snapshot(), model: target.model.slice() });
    else (targets.splice(1, 1)[0] as StoreUnderTest).store.close();
    assert(target.store.size === target.model.length, 'size is the number of keys');
  }
  for (const target of targets) checkEverything(target);
  for (const snapshot of targets.slice(1)) snapshot.store.close();
}

function put(target: StoreUnderTest, key: Uint8Array, value: Uint8Array): void {
  target.store.put(key, value);
  modelPut(target, key, value);
}

/** Calls `add`, unless the key already exists. */
function add(target: StoreUnderTest, key: Uint8Array, value: Uint8Array): void {
  if (modelGet(target, key) !== undefined) return;
  target.store.add(key, value);
  modelPut(target, key, value);
}

function update(target: StoreUnderTest, key: Uint8Array, value: Uint8Array): void {
  const expected = modelGet(target, key);
  target.store.update(key, (previous) => {
    assert(isSame(previous, expected), 'update passes the latest value to its callback');
    return value;
  });
  modelPut(target, key, value);
}

function modelPut({ model }: StoreUnderTest, key: Uint8Array, value: Uint8Array): void {
  const index = lowerBound(model, key);
  const found = model[index];
  model.splice(index, found !== undefined && equalBytes(found.key, key) ? 1 : 0, { key, value });
}

function modelGet({ model }: StoreUnderTest, key: Uint8Array): Uint8Array | undefined {
  const found = model[lowerBound(model, key)];
  return found !== undefined && equalBytes(found.key, key) ? found.value : undefined;
}

/** Deletes a key. If it exists, `remove` and `delete` are each used about half of the time. */
function remove({ store, model }: StoreUnderTest, key: Uint8Array): void {
  const index = lowerBound(model, key);
  const found = model[index];
  const existed = found !== undefined && equalBytes(found.key, key);
  if (existed) model.splice(index, 1);
  if (existed && model.length % 2 === 0) store.remove(key);
  else assert(store.delete(key) === existed, 'delete returns whether the key existed');
}

/** Deletes several adjacent keys, so that the store's structures shrink. */
function removeRange(target: StoreUnderTest, from: Uint8Array): void {
  for (const { key } of target.model.slice(lowerBound(target.model, from)).slice(0, 5)) remove(target, key);
}

function checkGet(target: StoreUnderTest, key: Uint8Array): void {
  assert(isSame(target.store.get(key), modelGet(target, key)), 'get returns the latest value');
}

function checkRange({ store, model }: StoreUnderTest, from: Uint8Array, to: Uint8Array | null, limit: number): void {
  const start = lowerBound(model, from);
  const expected = model.slice(start, Math.max(start, to === null ? model.length : lowerBound(model, to)));
  assert(store.count(from, to) === expected.length, 'count is the number of keys in the range');
  for (let [next, totalCount] = [from as Uint8Array | null, 0]; next !== null;) {
    const partialCount = store.countSome(next, to, limit + 1);
    totalCount += partialCount.count;
    next = partialCount.next;
    if (next === null) assert(totalCount === expected.length, 'the partial counts add up to the total');
  }
  for (const direction of ['scan', 'scanBackward'] as const) {
    const orderedPairs = direction === 'scan' ? expected : expected.slice().reverse();
    // A limit of 0 means no limit.
    const expectedVisits = limit === 0 ? orderedPairs : orderedPairs.slice(0, limit);
    let visitCount = 0;
    store[direction](from, to, (key, value) => {
      const pair = expectedVisits[visitCount++];
      assert(pair !== undefined, 'a scan visits nothing beyond its range, nor after it was told to stop');
      assert(equalBytes(pair.key, key), 'a scan visits the keys of its range in order');
      assert(equalBytes(pair.value, value), 'a scan passes the correct value with each key');
      return visitCount !== limit;
    });
    assert(visitCount === expectedVisits.length, 'a scan visits every key of its range');
  }
}

function checkEverything(target: StoreUnderTest): void {
  checkRange(target, new Uint8Array(0), null, 0);
  for (const { key } of target.model) checkGet(target, key);
}

function isSame(a: Uint8Array | undefined, b: Uint8Array | undefined): boolean {
  return a === undefined || b === undefined ? a === b : equalBytes(a, b);
}

function lowerBound(model: readonly Pair[], key: Uint8Array): number {
  let low = 0;
  let high = model.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (compareBytes((model[middle] as Pair).key, key) < 0) low = middle + 1;
    else high = middle;
  }
  return low;
}

class RandomChoices {
  readonly #numbers: readonly number[];
  #nextIndex = 0;

  constructor(numbers: readonly number[]) {
    this.#numbers = numbers;
  }

  get hasMore(): boolean {
    return this.#nextIndex < this.#numbers.length;
  }

  intBelow(bound: number): number {
    return (this.#numbers[this.#nextIndex++] ?? 0) % bound;
  }

  /** Repeats one byte and varies the last two, so that many keys share a prefix. */
  key(): Uint8Array {
    const length = KEY_LENGTHS[this.intBelow(KEY_LENGTHS.length)] as number;
    const key = new Uint8Array(length).fill(FILL_BYTES[this.intBelow(FILL_BYTES.length)] as number);
    if (length > 1) key[length - 2] = this.intBelow(256);
    key[length - 1] = FILL_BYTES[this.intBelow(FILL_BYTES.length)] as number;
    return key;
  }

  /** Returns a range bound. It may be the empty key, which sorts before all others. */
  bound(): Uint8Array {
    return this.intBelow(6) === 0 ? new Uint8Array(0) : this.key();
  }

  value(): Uint8Array {
    return new Uint8Array(VALUE_LENGTHS[this.intBelow(VALUE_LENGTHS.length)] as number).fill(this.intBelow(256));
  }
}
