import { ByteReader, ByteWriter, encodeVersionUpgrade } from '@polder/core/internal';
import { expect, it } from 'vitest';
import { type Envelope, encodeEnvelope } from '../sessions/envelope.ts';
import { jsonCodec, stateCodec } from './codec/codec.ts';
import { resultCodec } from './codec/result-codec.ts';
import type { ApplyOutcome } from './execution.ts';
import { ReplicatedMachine } from './replicated-machine.ts';

/** A test harness: a counter that applies entries from several members, and restarts from snapshots. */
class Harness {
  machine = createCounter();
  #sequence = 0;

  apply(member: number, command: Uint8Array | Envelope): ApplyOutcome | null {
    const sequence = ++this.#sequence;
    const origin = { member, boot: 1, sequence, acknowledgedThrough: 0 };
    const bytes = command instanceof Uint8Array ? command : encodeEnvelope(command);
    return this.machine.apply({ index: this.machine.appliedIndex() + 1, term: 1, origin, command: bytes });
  }

  /** Opens a session and returns its id. */
  openSession(): number {
    this.apply(1, { type: 'open' });
    return this.machine.appliedIndex();
  }

  increment(member: number, session: number, sequence: number): ApplyOutcome | null {
    return this.apply(member, { type: 'once', session, sequence, command: jsonCodec().encode(1) });
  }

  restart(): void {
    const writer = new ByteWriter();
    this.machine.save(writer);
    this.machine = createCounter();
    this.machine.load(new ByteReader(writer.finish()));
  }
}

function createCounter() {
  const create = () => {
    let total = 0;
    const restore = (state: number): void => {
      total = state;
    };
    return { apply: (amount: number) => (total += amount), snapshot: () => total, restore, view: () => total };
  };
  const codecs = {
    command: jsonCodec<number>(),
    result: resultCodec<number>(undefined),
    state: stateCodec<number>(undefined),
  };
  return new ReplicatedMachine({ create, codecs, verifyDeterminism: false });
}

it('a snapshot records which process executed the last command of a session', () => {
  const harness = new Harness();
  harness.apply(1, encodeVersionUpgrade(0));
  const session = harness.openSession();
  harness.increment(1, session, 1);
  harness.restart();
  // For a duplicate command, `repeats` says which process sent the original.
  expect(harness.increment(1, session, 1)).toMatchObject({ type: 'result', repeats: 'this process' });
  expect(harness.increment(2, session, 1)).toMatchObject({ type: 'result', repeats: 'another' });
});

it('once another process has resumed a session, the previous owner cannot end it', () => {
  const harness = new Harness();
  harness.apply(1, encodeVersionUpgrade(0));
  const session = harness.openSession();
  harness.increment(1, session, 1);
  harness.increment(2, session, 2);
  harness.restart();
  harness.apply(1, { type: 'end', session, settled: 1 });
  expect(harness.increment(2, session, 3)).toMatchObject({ type: 'result' });
  // Member 2 can end the session even though it missed the response to its own last command.
  harness.apply(2, { type: 'end', session, settled: 2 });
  expect(harness.increment(2, session, 4)).toMatchObject({ type: 'ended' });
});

it('the newest session results are cached, up to a limit on their total size', () => {
  const create = () => ({
    apply: () => 'x'.repeat(60_000),
    snapshot: () => 0,
    restore: () => undefined,
    view: () => 0,
  });
  const codecs = {
    command: jsonCodec<number>(),
    result: resultCodec<string>(undefined),
    state: stateCodec<number>(undefined),
  };
  const harness = new Harness();
  harness.machine = new ReplicatedMachine({ create, codecs, verifyDeterminism: false }) as never;
  const sessions = Array.from({ length: 600 }, () => harness.openSession());
  for (const session of sessions) harness.increment(1, session, 1);
  expect(harness.increment(1, sessions[0] as number, 1)).toMatchObject({ type: 'forgotten' });
  expect(harness.increment(1, sessions.at(-1) as number, 1)).toMatchObject({ type: 'result' });
});

it('until the state machine version is upgraded, sessions and snapshots behave as in the first release', () => {
  const harness = new Harness();
  const session = harness.openSession();
  harness.increment(1, session, 1);
  harness.increment(2, session, 2);
  const expectedSnapshotHex = '403900000000000001030002010102000201000103010102e399f5900101320132';
  expect(Buffer.from(harness.machine.openSnapshot().rest()).toString('hex')).toBe(expectedSnapshotHex);
  harness.apply(1, { type: 'end', session, settled: 1 });
  expect(harness.increment(2, session, 3)).toMatchObject({ type: 'ended' });
});
