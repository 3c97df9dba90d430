/**
 * A toy protocol: member 1 holds a register, and the other members forward operations to member 1. The protocol has a
 * deliberate bug: a duplicated request writes twice.
 */
import { network } from '../../../../src/verification/simulation/faults/index.ts';
import {
  type Participant,
  type ParticipantTypes,
  participants,
  type Self,
} from '../../../../src/verification/simulation/participants/index.ts';
import type { Json } from '../../../../src/verification/simulation/protocol.ts';
import { linearizable } from '../../../../src/verification/simulation/search/check.ts';
import { type Scenario, scenario } from '../../../../src/verification/simulation/search/scenario.ts';
import type { Trace } from '../../../../src/verification/simulation/search/trace.ts';
import { type ClientOperation, directWorkload } from '../../../../src/verification/simulation/workloads/index.ts';

interface Message {
  readonly type: string;
  readonly id: number;
  readonly f: string;
  readonly value: Json;
}

class Register implements Participant<Message> {
  state: { value: Json } = { value: null };
  readonly #self: Self<Message>;
  readonly #requestType: string;

  constructor(self: Self<Message>, requestType: string) {
    this.#self = self;
    this.#requestType = requestType;
  }

  onStart(): void {}

  onOperation(id: number, { f, value }: ClientOperation): void {
    if (this.#self.member === 1) this.#self.ok(id, this.#apply(f, value));
    else this.#self.send(1, { type: this.#requestType, id, f, value });
  }

  onMessage(from: number, { type, id, f, value }: Message): void {
    if (type === 'have') this.#self.ok(id, value);
    else this.#self.send(from, { type: 'have', id, f, value: this.#apply(f, value) });
  }

  #apply(f: string, value: Json): Json {
    if (f === 'write') this.state.value = value;
    return this.state.value;
  }
}

/** Returns the scenario. `requestType` is the name of the message type that forwards an operation to member 1. */
export function createRegisterScenario(requestType = 'ask'): Scenario<ParticipantTypes> {
  const replicas = participants<Message, { value: Json }>({
    name: 'register',
    members: 3,
    messages: [requestType, 'have'],
    create: (self) => new Register(self, requestType),
  });
  return scenario({ replicas }).workload(readsAndWrites(2)).faults(network.any()).check(linearizable());
}

/** Returns a workload in which each operation is a write with probability `1 / operationsPerWrite`. */
export function readsAndWrites(operationsPerWrite: number): ReturnType<typeof directWorkload> {
  return directWorkload('register', 'register', ({ draw, fresh }) =>
    draw(operationsPerWrite) === 0 ? { f: 'write', key: 'x', value: fresh() } : { f: 'read', key: 'x', value: null },
  );
}

/** A duplicate of the first write arrives after the second write, and a client reads the stale value. */
export const DUPLICATE_WRITE_TRACE: Trace = {
  polder: 'trace',
  version: 1,
  scenario: 'register',
  seed: 1,
  members: 3,
  troubleUs: 60_000,
  violation: null,
  hashes: [],
  script: [
    { atUs: 1_000, do: 'operation', operation: createOperation(0, 2, 'write', 1) },
    { atUs: 10_000, do: 'operation', operation: createOperation(1, 1, 'write', 2) },
    { atUs: 40_000, do: 'operation', operation: createOperation(2, 1, 'read', null) },
  ],
  frames: [{ from: 2, to: 1, kind: 'ask', nth: 0, delaysUs: [300, 20_000] }],
};

function createOperation(client: number, member: number, f: string, value: Json) {
  return { client, member, timeoutUs: 500_000, f, key: 'x', value };
}
