import { expect, test } from 'vitest';
import { decodeMemberContext, encodeMemberContext, hasVoterMark, withVoterMark } from './member-context.ts';

test('the voter mark is found, leaves the addresses readable and can be removed, whatever the ports', () => {
  const ports = [0, 1, 127, 128, 16_383, 16_384, 65_535];
  for (const peerPort of ports) {
    for (const clientPort of ports) {
      const addresses = { name: 'm4', peerHost: 'a', clientHost: 'b', peerPort, clientPort };
      const plain = encodeMemberContext(addresses);
      const marked = withVoterMark(plain, true);
      expect([hasVoterMark(plain), hasVoterMark(marked)]).toEqual([false, true]);
      expect(decodeMemberContext(marked)).toEqual(addresses);
      expect(withVoterMark(marked, false)).toEqual(plain);
    }
  }
});

test('a port above 65535 is malformed', () => {
  const context = encodeMemberContext({ name: 'm', peerHost: 'a', clientHost: 'b', peerPort: 1, clientPort: 65_535 });
  expect(() => decodeMemberContext(context.with(-1, 4))).toThrow(expect.objectContaining({ code: 'MalformedBytes' }));
});
