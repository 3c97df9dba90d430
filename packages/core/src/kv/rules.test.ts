import { describe, expect, it } from 'vitest';
import { MemoryStorage } from '../../test/kv/memory-storage.ts';
import { ByteReader, ByteWriter, utf8 } from '../base/bytes.ts';
import { crc32c } from '../base/crc32c.ts';
import { encodeConfiguration, initialConfiguration } from '../consensus/configuration.ts';
import { encodeEpochChange } from '../consensus/epochs.ts';
import { encodeVersionUpgrade } from '../consensus/rules-version.ts';
import { encodeKvRequest } from './codec.ts';
import { DurableKvStateMachine } from './durable-state-machine.ts';
import type { KvRequest } from './request.ts';
import { KvStateMachine } from './state-machine.ts';

const STORE = 'store-0-0';
const REQUESTS: readonly KvRequest[] = [
  { type: 'put', key: utf8('a'), value: utf8('1') },
  { type: 'leaseGrant', id: 7n, ttlSeconds: 60 },
  { type: 'put', key: utf8('a'), value: utf8('2'), lease: 7n },
  { type: 'auth', command: { do: 'addUser', user: 'root', password: null } },
  { type: 'compact', revision: 2 },
];

type Machine = Pick<KvStateMachine, 'appliedIndex' | 'apply' | 'save'>;

function apply(machine: Machine, command: Uint8Array): unknown {
  const index = machine.appliedIndex() + 1;
  return machine.apply({
    term: 1,
    index,
    origin: { member: 1, boot: 1, sequence: index, acknowledgedThrough: 0 },
    command,
  });
}

function populate<M extends Machine>(machine: M): M {
  for (const request of REQUESTS) apply(machine, encodeKvRequest(request));
  return machine;
}

function serialize(machine: Machine): Uint8Array {
  const writer = new ByteWriter();
  machine.save(writer);
  return writer.finish();
}

function open(storage: MemoryStorage, supportedRules: number): DurableKvStateMachine {
  const machine = new DurableKvStateMachine({ storage, supportedRules });
  machine.open(1, STORE);
  storage.deliver('done');
  machine.settle('done');
  return machine;
}

function checkpoint(machine: DurableKvStateMachine, storage: MemoryStorage): void {
  machine.checkpoint(2, 1);
  storage.deliver('done');
  machine.settle('done');
}

const unsupportedError = expect.objectContaining({ code: 'UnsupportedRules' });

describe('the rules version (the cluster-wide version of the state machine’s behaviour)', () => {
  it('at version 0, a state serializes to the same bytes as in the first release (K20)', () => {
    const machine = populate(new KvStateMachine());
    const record = new ByteWriter();
    machine.saveRecord(record);
    expect([crc32c(serialize(machine)), crc32c(record.finish())]).toEqual([1555032826, 1950563015]);
  });

  it('is saved in snapshots and durable stores, so that it applies to later entries (K20)', () => {
    const machine = populate(new KvStateMachine());
    expect(apply(machine, encodeVersionUpgrade(1))).toBeNull();
    expect(machine.rules.agreed).toBe(1);
    const copy = new KvStateMachine();
    copy.load(new ByteReader(serialize(machine)));
    expect(copy.rules.agreed).toBe(1);

    const storage = new MemoryStorage();
    const durableMachine = populate(open(storage, 1));
    apply(durableMachine, encodeVersionUpgrade(1));
    expect(serialize(durableMachine)).toEqual(serialize(machine));
    checkpoint(durableMachine, storage);
    expect(open(storage, 1).rules.agreed).toBe(1);
  });

  it('an entry, snapshot or store with an unknown version is rejected and changes nothing (K21)', () => {
    const olderMachine = populate(new KvStateMachine(undefined, undefined, 0));
    const originalBytes = serialize(olderMachine);
    expect(() => apply(olderMachine, encodeVersionUpgrade(1))).toThrow(unsupportedError);
    const newerMachine = populate(new KvStateMachine());
    apply(newerMachine, encodeVersionUpgrade(1));
    expect(() => olderMachine.load(new ByteReader(serialize(newerMachine)))).toThrow(unsupportedError);
    expect(serialize(olderMachine)).toEqual(originalBytes);

    const storage = new MemoryStorage();
    const durableMachine = open(storage, 1);
    apply(durableMachine, encodeVersionUpgrade(1));
    checkpoint(durableMachine, storage);
    expect(() => open(storage, 0)).toThrow(unsupportedError);
  });

  it('from version 2 on, the state includes the registers’ membership (K23)', () => {
    const configuration = encodeConfiguration(initialConfiguration([2, 3]));
    const epochChange = encodeEpochChange({ epoch: 0, first: [1, 2, 3], voting: [1, 2, 3] });
    const applyMembershipChanges = <M extends Machine>(machine: M): M => {
      apply(machine, epochChange);
      apply(machine, encodeVersionUpgrade(2));
      machine.apply({ term: 1, index: machine.appliedIndex() + 1, origin: null, command: configuration });
      apply(machine, epochChange);
      return machine;
    };
    const machine = applyMembershipChanges(new KvStateMachine());
    expect(machine.registers).toMatchObject({ epoch: 1, voters: [2, 3], before: [1, 2, 3] });
    const copy = new KvStateMachine();
    copy.load(new ByteReader(serialize(machine)));
    expect(copy.registers).toEqual(machine.registers);

    const storage = new MemoryStorage();
    const durableMachine = applyMembershipChanges(open(storage, 2));
    checkpoint(durableMachine, storage);
    expect(open(storage, 2).registers).toEqual(machine.registers);
  });
});
