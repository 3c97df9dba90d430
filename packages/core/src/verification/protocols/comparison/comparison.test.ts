import { expect, it } from 'vitest';
import { CONTESTANTS } from './contestant.ts';
import { measureCommit } from './measure.ts';

it.each(CONTESTANTS)('a write by $name takes the messages and steps that the papers count', (contestant) => {
  const [members = 3] = contestant.sizes;
  const { messages, delays } = measureCommit(contestant, members);
  expect(Math.round(messages)).toBe(contestant.theory?.messages.of(members));
  expect(Math.round(delays)).toBe(contestant.theory?.delays);
});
