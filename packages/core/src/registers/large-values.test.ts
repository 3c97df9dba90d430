/** Every message must fit into a frame. An oversized message would halt the sender's register store. */
import { describe, expect, it } from 'vitest';
import { ByteWriter } from '../base/bytes.ts';
import { MAX_FRAME_BYTES } from '../driver/frame.ts';
import { MS, RegistersCluster } from '../verification/protocols/registers/manual-cluster.ts';
import { type RegisterMessage, writeRegisterMessage } from './message.ts';
import { MAX_VALUE_BYTES, PAGE_BYTES } from './version.ts';

const KEYS = ['a', 'b', 'c', 'd', 'e'];
const VALUE_BYTES = 270_000;
/** A page may exceed `PAGE_BYTES` by the size of its last version. */
const MAX_MESSAGE_BYTES = PAGE_BYTES + VALUE_BYTES;

/**
 * Writes large values, and makes member 3 catch up through messages of `allowedTypes` by dropping all others sent to
 * it. Returns the size of the largest message in the cluster.
 */
function measureLargestMessage(level: 'eventual' | 'weak', allowedTypes: readonly RegisterMessage['type'][]): number {
  const cluster = new RegistersCluster(3);
  let largestBytes = 0;
  cluster.shouldDrop = (_, to, message) => {
    const writer = new ByteWriter();
    writeRegisterMessage(writer, message);
    largestBytes = Math.max(largestBytes, writer.length);
    return to === 3 && !allowedTypes.includes(message.type);
  };
  for (const key of KEYS) cluster.write(1, key, key.repeat(VALUE_BYTES), level);
  cluster.run(15_000 * MS);
  for (const key of KEYS)
    expect(cluster.runAndGetOutcome(cluster.read(3, key, 'weak'), MS)).toBe(key.repeat(VALUE_BYTES));
  return largestBytes;
}

describe('large values', () => {
  it('a member gets missed versions in pages, each of which fits into a frame (REG20)', () => {
    expect(measureLargestMessage('eventual', ['delta'])).toBeLessThan(MAX_MESSAGE_BYTES);
    // In the worst case, a page's last key adds two versions: the newest one, and the one that is causally visible.
    expect(PAGE_BYTES + 2 * MAX_VALUE_BYTES).toBeLessThan(MAX_FRAME_BYTES);
  });

  it('anti-entropy repair messages are also paginated to fit into a frame (REG20)', () => {
    expect(measureLargestMessage('weak', ['sums', 'repair'])).toBeLessThan(MAX_MESSAGE_BYTES);
  });
});

it('hints for an absent member are bounded in bytes, and it fetches the rest', () => {
  const cluster = new RegistersCluster(2);
  cluster.crash(2);
  for (let i = 0; i < 30; i++)
    cluster.runAndGetOutcome(cluster.write(1, `k${i}`, 'x'.repeat(1_000_000), 'eventual'), 1);
  expect(cluster.replica(1).status().hintBacklog).toBe(8);
  cluster.start(2);
  cluster.run(2_000_000);
  expect([cluster.replica(2).status().records, cluster.replica(1).status().hintBacklog]).toEqual([30, 0]);
});

it('a member that drops pages for lack of memory says so, until it has caught up', () => {
  let isFull = true;
  const cluster = new RegistersCluster(3, { isOutOfMemory: () => isFull });
  const listShort = () => cluster.ids.filter((id) => cluster.replica(id).status().isShortOfMemory);
  expect(listShort()).toEqual([]);
  cluster.runAndGetOutcome(cluster.write(1, 'k', 'v', 'eventual'), 5_000 * MS);
  expect(listShort()).toEqual([2, 3]);
  isFull = false;
  cluster.run(1_000 * MS);
  expect([listShort(), cluster.describeOutcome(cluster.read(2, 'k', 'eventual'))]).toEqual([[], 'v']);
});

it('a value that is read shares no memory with other values', () => {
  const cluster = new RegistersCluster(1);
  for (const key of ['a', 'b']) cluster.runAndGetOutcome(cluster.write(1, key, key.repeat(100), 'eventual'));
  const outcome = cluster.outcomes.get(cluster.read(1, 'a', 'eventual'));
  expect(outcome?.type === 'read' && outcome.value?.buffer.byteLength).toBe(100);
});

it('over a full link, a member gets one large version in each page, and no hints', () => {
  const cluster = new RegistersCluster(2, { getFreeBytes: () => 0 });
  const messages: RegisterMessage[] = [];
  cluster.shouldDrop = (_, _to, message) => {
    messages.push(message);
    return message.type === 'push';
  };
  const value = 'x'.repeat(8_000);
  for (const key of KEYS) cluster.write(1, key, value, 'eventual');
  cluster.run(2_000 * MS);
  for (const key of KEYS) expect(cluster.runAndGetOutcome(cluster.read(2, key, 'causal'), MS)).toBe(value);
  expect(messages.filter(({ type }) => type === 'push')).toHaveLength(KEYS.length);
  expect(Math.max(...messages.map((message) => (message.type === 'delta' ? message.versions.length : 0)))).toBe(1);
});
