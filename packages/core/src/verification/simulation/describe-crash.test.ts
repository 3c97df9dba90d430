import { describe, expect, it } from 'vitest';
import { PolderError } from '../../base/error.ts';
import { type ClientOperation, type Participant, participants, type Self, Simulation } from '../index.ts';
import { describeCallback, describeCrash } from './errors.ts';

type TextMessage = { readonly type: 'word'; readonly text: string };

/** Throws in `onMessage` or `onStored`, depending on the operation. */
class ThrowingParticipant implements Participant<TextMessage> {
  state = {};
  readonly #self: Self<TextMessage>;

  constructor(self: Self<TextMessage>) {
    this.#self = self;
  }

  onStart(): void {}

  onOperation(_id: number, { f }: ClientOperation): void {
    if (f === 'tell') this.#self.send(2, { type: 'word', text: 'boo' });
    else this.#self.store('x', 1);
  }

  onMessage(): void {
    throw new TypeError('nothing there');
  }

  onStored(): void {
    throw new TypeError('nothing stored');
  }
}

function runAndGetErrorMessage(
  operationName: string,
  prepare: (simulation: Simulation<never>) => void = () => {},
): string {
  const protocol = participants<TextMessage>({
    name: 'clumsy',
    members: 2,
    messages: ['word'],
    create: (self) => new ThrowingParticipant(self),
  });
  const simulation = new Simulation({ protocol, seed: 1 });
  simulation.run(10_000);
  prepare(simulation as never);
  simulation.sendRequest(1, { f: operationName, key: '', value: null });
  try {
    simulation.run(100_000);
  } catch (error) {
    return (error as Error).message;
  }
  return '';
}

describe('an exception in a callback', () => {
  it('is reported with the source location, the callback’s name and the callback’s arguments', () => {
    expect(runAndGetErrorMessage('tell')).toMatch(
      /^No crash: member 2: TypeError: nothing there at describe-crash\.test\.ts:\d+:\d+, in onMessage\(1, \{"type":"word","text":"boo"\}\)$/,
    );
  });

  it('is reported for onStored, even on a member that may legitimately stop because of disk damage', () => {
    const message = runAndGetErrorMessage('store', (simulation) => simulation.markDamaged(1));
    expect(message).toMatch(/^No crash: member 1: TypeError: nothing stored at .*, in onStored\("x"\)$/);
  });

  it('is attributed to the user’s call site if it was thrown inside this package', () => {
    const corePath = new URL('../../base/assert.ts', import.meta.url).pathname;
    const error = new PolderError('Refused', 'no');
    error.stack = `Error: no\n    at assert (${corePath}:7:9)\n    at Mine.onTimer (file:///home/me/my%20app/mine.ts:26:12)`;
    expect(describeCrash(error, '')).toBe('PolderError: no at mine.ts:26:12');
    error.stack = 'Error: no\n    at Mine.onTimer (C:\\my app\\mine.js:26:12)';
    expect(describeCrash(error, '')).toBe('PolderError: no at mine.js:26:12');
    expect(describeCrash('a text', 'onTimer("x")')).toBe('a text, in onTimer("x")');
  });

  it('shows only the beginning of long arguments', () => {
    const call = describeCallback({ type: 'callback', name: 'onTimer', args: ['x'.repeat(1_000)] });
    expect(call.length).toBeLessThan(250);
    expect(call).toContain('…');
  });
});
