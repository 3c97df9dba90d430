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
 * Drops all messages to member 3 except those of `allowedTypes`. Returns the size of the largest message that was sent.
 */
function measureLargestMessage(level: 'eventual' | 'weak', allowedTypes: readonly RegisterMessage['type'][]): number {
  const cluster = new RegistersCluster(3);
  let bytes = 0;
  cluster.shouldDrop = (_, to, message) => {
    const writer = new ByteWriter();
    writeRegisterMessage(writer, message);
    bytes = Math.max(bytes, writer.length);
    return to === 3 && !allowedTypes.includes(message.type);
  };
  for (const key of KEYS) cluster.write(1, key, key.repeat(VALUE_BYTES), level);
  cluster.run(15_000 * MS);
  for (const key of KEYS)
    expect(cluster.runAndGetOutcome(cluster.read(3, key, 'weak'), MS)).toBe(key.repeat(VALUE_BYTES));
  return bytes;
}

describe('large values', () => {
  it('a member gets missed versions in pages, each of which fits into a frame (REG20)', () => {
    expect(measureLargestMessage('eventual', ['delta'])).toBeLessThan(MAX_MESSAGE_BYTES);
    // Each key has two versions: the newest one, and the one that is causally visible.
    expect(PAGE_BYTES + 2 * MAX_VALUE_BYTES).toBeLessThan(MAX_FRAME_BYTES);
  });

  it('anti-entropy repair messages are also paginated to fit into a frame (REG20)', () => {
    expect(measureLargestMessage('weak', ['audit', 'repair'])).toBeLessThan(MAX_MESSAGE_BYTES);
  });
});
