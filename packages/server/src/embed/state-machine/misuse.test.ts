/**
 * Code that must not compile. The build fails if a line below an `@ts-expect-error` has no error. Nothing here runs.
 */
import { describe, expect, it } from 'vitest';
import { jsonCodec, type ReplicatedStateMachine, startMember, startReplicated, type ValueCodec } from '../../index.ts';

function machineFactory<Command, Result, State, View>(
  apply: (command: Command) => Result,
  state: State,
  view: View,
): () => ReplicatedStateMachine<Command, Result, State, View> {
  return () => ({ apply, snapshot: () => state, restore: () => {}, view: () => view });
}

const counter = machineFactory((command: { readonly add: number }) => command.add, 0, { total: { now: 0 }, seen: [1] });

const asyncMachine = machineFactory(async (command: { readonly add: number }) => command.add, 0, 0);
const dateMachine = machineFactory((command: { readonly at: Date }) => command.at.getTime(), 0, 0);
const mapMachine = machineFactory((command: string) => command, new Map<string, number>(), 0);
const bytesMachine = machineFactory((command: Uint8Array) => command.length, 0, 0);
const dateCodec: ValueCodec<{ readonly at: Date }> = {
  encode: ({ at }) => new Uint8Array(Float64Array.of(at.getTime()).buffer),
  decode: (bytes) => ({ at: new Date(new Float64Array(bytes.slice().buffer)[0] ?? 0) }),
};

export async function misuse(): Promise<void> {
  const replicated = await startReplicated({ stateMachine: counter });
  // @ts-expect-error: wrong command type
  await replicated.propose({ subtract: 1 });
  // @ts-expect-error: the result is a number
  const text: string = await replicated.propose({ add: 1 });
  // @ts-expect-error: a query must not mutate the view
  await replicated.read((view) => view.seen.push(1));
  // @ts-expect-error: nested fields of the view are read-only too
  await replicated.read((view) => (view.total.now = 1));
  // @ts-expect-error: a query must be synchronous
  await replicated.read(async (view) => view.total.now);
  // @ts-expect-error: a local query must be synchronous too
  replicated.readLocal(async (view) => view.total.now);
  // @ts-expect-error: stateMachine must be a factory, not an instance
  await startReplicated({ stateMachine: counter() });
  // @ts-expect-error: apply must be synchronous
  await startReplicated({ stateMachine: asyncMachine });
  // @ts-expect-error: JSON has no dates
  await startReplicated({ stateMachine: dateMachine });
  // @ts-expect-error: a snapshot preserves maps, but not dates
  await startReplicated({ stateMachine: machineFactory((command: string) => command, new Map<string, Date>(), 0) });
  await startReplicated({ stateMachine: mapMachine });
  // @ts-expect-error: JSON has no bytes
  await startReplicated({ stateMachine: bytesMachine });
  // Dates are allowed with a custom codec.
  await startReplicated({ stateMachine: dateMachine, codecs: { command: dateCodec } });
  // @ts-expect-error: apply must be synchronous even with a result codec
  await startReplicated({ stateMachine: asyncMachine, codecs: { result: jsonCodec<Promise<number>>() } });
  // @ts-expect-error: `members` requires `name`
  await startMember({ members: [{ name: 'a', id: 1 }] });
  // @ts-expect-error: a value must be a string or bytes
  await (await startMember()).put('key', 1);
  const member = await startMember();
  // @ts-expect-error: `lease` takes a lease, not a TTL
  await member.put('key', 'value', { lease: 10 });
  // @ts-expect-error: a lease requires a TTL
  await member.grantLease({});
  for await (const event of (await startMember()).watch('key')) {
    // @ts-expect-error: a delete event has no `kv`
    if (event.type === 'delete') return void event.kv;
    // @ts-expect-error: `previous` may be null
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
