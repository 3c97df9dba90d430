import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { encodeEnvelope } from '../sessions/envelope.ts';
import { jsonCodec, stateCodec } from './codec/codec.ts';
import { startReplicated } from './replicated.ts';
import { ReplicatedMachine } from './replicated-machine.ts';

/** Creates a state machine with a list of strings, which its commands mutate in place. */
function newList() {
  const create = () => {
    let texts: { text: string }[] = [];
    const apply = (text: string): void => {
      for (const each of texts) each.text = text;
      texts.push({ text });
    };
    const restore = (state: typeof texts): void => {
      texts = state;
    };
    return { apply, snapshot: () => texts, restore, view: () => texts };
  };
  const codecs = {
    command: jsonCodec<string>(),
    result: jsonCodec<void>(),
    state: stateCodec<{ text: string }[]>(undefined),
  };
  const machine = new ReplicatedMachine({ create, codecs, verifyDeterminism: false });
  const add = (text: string): void => {
    const index = machine.appliedIndex() + 1;
    const origin = { member: 1, boot: 1, sequence: index, acknowledgedThrough: 0 };
    const command = encodeEnvelope({ type: 'plain', command: jsonCodec().encode(text) });
    machine.apply({ index, term: 1, origin, command });
  };
  return { machine, add, texts: () => machine.query((list) => list.map(({ text }) => text)) as { value: string[] } };
}

describe('the snapshot of a state machine', () => {
  it('is installed unchanged, however it is split', () => {
    fc.assert(
      fc.property(fc.array(fc.string()), fc.array(fc.integer({ min: 1, max: 40 })), (texts, sizes) => {
        const [from, to] = [newList(), newList()];
        for (const text of texts) from.add(text);
        const source = from.machine.openSnapshot();
        const stage = to.machine.stageSnapshot();
        for (const maxBytes of [...sizes, 100_000]) stage.write(source.read(maxBytes));
        expect(stage.whole).toBe(true);
        stage.install();
        expect(to.texts()).toEqual(from.texts());
        expect(to.machine.appliedIndex()).toBe(texts.length);
      }),
    );
  });

  it('is complete only after its last byte, and rejects trailing bytes', () => {
    const { machine, add } = newList();
    add('a');
    const bytes = machine.openSnapshot().rest();
    const stage = newList().machine.stageSnapshot();
    stage.write(bytes.subarray(0, bytes.length - 1));
    expect(stage.whole).toBe(false);
    stage.write(bytes.subarray(bytes.length - 1));
    expect(stage.whole).toBe(true);
    expect(() => stage.write(Uint8Array.of(0))).toThrow(expect.objectContaining({ code: 'MalformedBytes' }));
  });

  it('reflects the entry at which it was opened, while commands keep changing a large state', () => {
    const { machine, add, texts } = newList();
    // Add enough data that the state is copied in several steps.
    for (let i = 0; i < 100; i++) add('a'.repeat(60_000));
    const before = texts();
    const source = machine.openSnapshot();
    expect(machine.mayApply).toBe(false);
    add('b');
    expect(machine.mayApply).toBe(true);
    const other = newList();
    const stage = other.machine.stageSnapshot();
    for (let piece = source.read(100_000); piece.length > 0; piece = source.read(100_000)) stage.write(piece);
    stage.install();
    expect(other.texts()).toEqual(before);
    expect(texts().value).toEqual(Array.from({ length: 101 }, () => 'b'));
  });

  it('is copied over several event-loop ticks, with no command executed in between', async () => {
    let [turn, applied, isFinished] = [0, 0, false];
    const countTicks = (): void => {
      turn++;
      if (!isFinished) setImmediate(countTicks);
    };
    countTicks();
    const copied: { readonly turn: number; readonly applied: number }[] = [];
    const element = {
      toJSON: () => {
        copied.push({ turn, applied });
        return 'a'.repeat(60_000);
      },
    };
    const stateMachine = () => ({
      apply: (add: number) => (applied += add),
      snapshot: () => Array.from({ length: 400 }, () => element) as unknown as string[],
      restore: () => undefined,
      view: () => applied,
    });
    const member = await startReplicated({ stateMachine }, { sizes: { snapshotEntries: 30 } });
    // Keep further commands pending at all times.
    const propose = async (): Promise<void> => {
      while (copied.length < 400) await member.propose(1);
    };
    await Promise.all(Array.from({ length: 8 }, propose));
    isFinished = true;
    await member.close();
    const first = copied.slice(0, 400);
    expect(new Set(first.map((each) => each.turn)).size).toBeGreaterThan(4);
    expect(new Set(first.map((each) => each.applied)).size).toBe(1);
  });
});
