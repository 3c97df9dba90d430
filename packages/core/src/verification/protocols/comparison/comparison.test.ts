import { expect, it } from 'vitest';
import { COMPARED_PROTOCOLS } from './contestant.ts';
import { measureCommit } from './measure.ts';

it.each(COMPARED_PROTOCOLS)('$name: the message count and message delays per write match the paper', (protocol) => {
  const [members = 3] = protocol.sizes;
  const { messages, delays } = measureCommit(protocol, members);
  expect(Math.round(messages)).toBe(protocol.theory?.messages.of(members));
  expect(Math.round(delays)).toBe(protocol.theory?.delays);
});
