/**
 * Code that must not compile. The build fails if a line below an `@ts-expect-error` has no error. Nothing here runs.
 */
import { describe, expect, it } from 'vitest';
import { jsonCodec, type ReplicatedStateMachine, startMember, startReplicated, type ValueCodec } from '../../index.ts';

function machine<Command, Result, State, View>(
  apply: (command: Command) => Result,
  state: State,
  view: View,
): () => ReplicatedStateMachine<Command, Result, State, View> {
  return () => ({ apply, snapshot: () => state, restore: () => {}, view: () => view });
}

const counter = machine((command: { readonly add: number }) => command.add, 0, { total: { now: 0 }, seen: [1] });

const asyncMachine = machine(async (command: { readonly add: number }) => command.add, 0, 0);
const dateMachine = machine((command: { readonly at: Date }) => command.at.getTime(), 0, 0);
const mapMachine = machine((command: string) => command, new Map<string, number>(), 0);
const bytesMachine = machine((command: Uint8Array) => command.length, 0, 0);
const dates: ValueCodec<{ readonly at: Date }> = {
  encode: ({ at }) => new Uint8Array(Float64Array.of(at.getTime()).buffer),
  decode: (bytes) => ({ at: new Date(new Float64Array(bytes.slice().buffer)[0] ?? 0) }),
};

export async function misuse(): Promise<void> {
  const replicated = await startReplicated({ stateMachine: counter });
  // @ts-expect-error: another type of command
  await replicated.propose({ subtract: 1 });
  // @ts-expect-error: the result is a number
  const text: string = await replicated.propose({ add: 1 });
  // @ts-expect-error: a query changes nothing
  await replicated.read((view) => view.seen.push(1));
  // @ts-expect-error: not even deep inside
  await replicated.read((view) => (view.total.now = 1));
  // @ts-expect-error: a query does not wait
  await replicated.read(async (view) => view.total.now);
  // @ts-expect-error: neither does a local one
  replicated.readLocal(async (view) => view.total.now);
  // @ts-expect-error: a machine for each member, so a function that makes one
  await startReplicated({ stateMachine: counter() });
  // @ts-expect-error: apply is not asynchronous
  await startReplicated({ stateMachine: asyncMachine });
  // @ts-expect-error: JSON has no dates
  await startReplicated({ stateMachine: dateMachine });
  // @ts-expect-error: JSON has no maps
  await startReplicated({ stateMachine: mapMachine });
  // @ts-expect-error: JSON has no bytes
  await startReplicated({ stateMachine: bytesMachine });
  // With a codec this is allowed.
  await startReplicated({ stateMachine: dateMachine, codecs: { command: dates } });
  // @ts-expect-error: but that does not make `apply` synchronous
  await startReplicated({ stateMachine: asyncMachine, codecs: { result: jsonCodec<Promise<number>>() } });
  // @ts-expect-error: members, but which one is this?
  await startMember({ members: [{ name: 'a', id: 1 }] });
  // @ts-expect-error: not a value
  await (await startMember()).put('key', 1);
  const member = await startMember();
  // @ts-expect-error: a lease, not its time
  await member.put('key', 'value', { lease: 10 });
  // @ts-expect-error: a lease has a time
  await member.grantLease({});
  for await (const event of (await startMember()).watch('key')) {
    // @ts-expect-error: a deletion leaves nothing to read
    if (event.type === 'delete') return void event.kv;
    // @ts-expect-error: nor is there always something before
    return void event.previous.value;
  }
  // @ts-expect-error: a watch is read with `for await`
  for (const event of (await startMember()).watch('key')) return void event;
  return void text;
}

describe('misuse', () => {
  it('does not compile', () => {
    expect(misuse).toBeTypeOf('function');
  });
});
