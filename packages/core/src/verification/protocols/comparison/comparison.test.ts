import { expect, it } from 'vitest';
import { COMPARED_PROTOCOLS } from './contestant.ts';
import { measureCommit } from './measure.ts';

it.each(COMPARED_PROTOCOLS)(
  'a write in $name takes as many messages and message delays as its paper states',
  (protocol) => {
    const [members = 3] = protocol.sizes;
    const { messages, delays } = measureCommit(protocol, members);
    expect(Math.round(messages)).toBe(protocol.theory?.messages.of(members));
    expect(Math.round(delays)).toBe(protocol.theory?.delays);
  },
);
