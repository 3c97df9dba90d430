import { ByteReader, ByteWriter, encodeRaise } from '@polder/core';
import { expect, it } from 'vitest';
import { type Envelope, encodeEnvelope } from '../sessions/envelope.ts';
import { jsonCodec, stateCodec } from './codec/codec.ts';
import type { Applied } from './execution.ts';
import { ReplicatedMachine } from './replicated-machine.ts';

/** Counts, on its way through members and snapshots. */
class Bench {
  machine = counter();
  #sequence = 0;

  apply(member: number, command: Uint8Array | Envelope): Applied | null {
    const sequence = ++this.#sequence;
    const origin = { member, boot: 1, sequence, acknowledgedThrough: 0 };
    const bytes = command instanceof Uint8Array ? command : encodeEnvelope(command);
    return this.machine.apply({ index: this.machine.appliedIndex() + 1, term: 1, origin, command: bytes });
  }

  /** Returns the number of the session. */
  open(): number {
    this.apply(1, { type: 'open' });
    return this.machine.appliedIndex();
  }

  add(member: number, session: number, sequence: number): Applied | null {
    return this.apply(member, { type: 'once', session, sequence, command: jsonCodec().encode(1) });
  }

  restart(): void {
    const writer = new ByteWriter();
    this.machine.save(writer);
    this.machine = counter();
    this.machine.load(new ByteReader(writer.finish()));
  }
}

function counter() {
  const create = () => {
    let total = 0;
    const restore = (state: number): void => {
      total = state;
    };
    return { apply: (add: number) => (total += add), snapshot: () => total, restore, view: () => total };
  };
  const codecs = { command: jsonCodec<number>(), result: jsonCodec<number>(), state: stateCodec<number>(undefined) };
  return new ReplicatedMachine({ create, codecs, verifyDeterminism: false });
}

it('a snapshot says who did the last command of a session', () => {
  const bench = new Bench();
  bench.apply(1, encodeRaise(0));
  const session = bench.open();
  bench.add(1, session, 1);
  bench.restart();
  expect(bench.add(1, session, 1)).toMatchObject({ type: 'result', repeats: 'this process' });
  expect(bench.add(2, session, 1)).toMatchObject({ type: 'result', repeats: 'another' });
});

it('a session that another holder has continued is not ended by the earlier one', () => {
  const bench = new Bench();
  bench.apply(1, encodeRaise(0));
  const session = bench.open();
  bench.add(1, session, 1);
  bench.add(2, session, 2);
  bench.restart();
  bench.apply(1, { type: 'end', session, settled: 1 });
  expect(bench.add(2, session, 3)).toMatchObject({ type: 'result' });
  // Its own last command had no answer.
  bench.apply(2, { type: 'end', session, settled: 2 });
  expect(bench.add(2, session, 4)).toMatchObject({ type: 'ended' });
});

it('results of sessions are kept up to a size, the newest ones', () => {
  const create = () => ({
    apply: () => 'x'.repeat(60_000),
    snapshot: () => 0,
    restore: () => undefined,
    view: () => 0,
  });
  const codecs = { command: jsonCodec<number>(), result: jsonCodec<string>(), state: stateCodec<number>(undefined) };
  const bench = new Bench();
  bench.machine = new ReplicatedMachine({ create, codecs, verifyDeterminism: false }) as never;
  const sessions = Array.from({ length: 600 }, () => bench.open());
  for (const session of sessions) bench.add(1, session, 1);
  expect(bench.add(1, sessions[0] as number, 1)).toMatchObject({ type: 'forgotten' });
  expect(bench.add(1, sessions.at(-1) as number, 1)).toMatchObject({ type: 'result' });
});

it('beside members of the first release, a session ends as it does there, and snapshots are as they were', () => {
  const bench = new Bench();
  const session = bench.open();
  bench.add(1, session, 1);
  bench.add(2, session, 2);
  const state = '403900000000000001030002010102000201000103010102e399f5900101320132';
  expect(Buffer.from(bench.machine.openSnapshot().rest()).toString('hex')).toBe(state);
  bench.apply(1, { type: 'end', session, settled: 1 });
  expect(bench.add(2, session, 3)).toMatchObject({ type: 'ended' });
});
