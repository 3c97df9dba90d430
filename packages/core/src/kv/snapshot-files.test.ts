/** In the titles, K16 is an invariant in SPEC.md, and R26 is a rule in zoo/README.md. */
import { describe, expect, it } from 'vitest';
import { utf8 } from '../base/bytes.ts';
import { encodeConfiguration, initialConfiguration } from '../consensus/configuration.ts';
import { encodeKvRequest } from './codec.ts';
import type { KvRequest, KvResult } from './request.ts';
import { KvSnapshotInspector, KvSnapshotRestorer } from './snapshot-files.ts';
import { KvStateMachine } from './state-machine.ts';

function apply(machine: KvStateMachine, request: KvRequest): void {
  const index = machine.appliedIndex() + 1;
  const origin = { member: 2, boot: 5, sequence: index, acknowledgedThrough: 0 };
  machine.apply({ term: 4, index, origin, command: encodeKvRequest(request) });
}

function createPopulatedMachine(): KvStateMachine {
  const machine = new KvStateMachine();
  machine.apply({ term: 1, index: 1, origin: null, command: encodeConfiguration(initialConfiguration([1, 2, 3])) });
  for (let i = 0; i < 90; i++) {
    apply(machine, { type: 'put', key: utf8(`key ${i % 40}`), value: utf8(`${i}`.padEnd(1_000, '.')) });
  }
  apply(machine, { type: 'deleteRange', key: utf8('key 7') });
  apply(machine, { type: 'compact', revision: 20 });
  return machine;
}

function extractKvs(result: KvResult): unknown {
  return result.type === 'ok' && result.response.type === 'range' ? result.response.kvs : null;
}

function serialize(machine: KvStateMachine): Uint8Array {
  return machine.openSnapshot().rest();
}

function writeInChunks(bytes: Uint8Array, sink: { write(chunk: Uint8Array): void }): void {
  for (let offset = 0; offset < bytes.length; offset += 777) sink.write(bytes.subarray(offset, offset + 777));
}

describe('inspecting a snapshot', () => {
  it('reports the state that a member would have after loading the snapshot (K16)', () => {
    const machine = createPopulatedMachine();
    const inspector = new KvSnapshotInspector();
    writeInChunks(serialize(machine), inspector);
    expect(inspector.whole).toBe(true);
    const summary = inspector.summary();
    expect(summary).toMatchObject({
      appliedIndex: machine.appliedIndex(),
      revision: machine.revision(),
      compactRevision: 20,
      keys: machine.keyCount(),
      sizeBytes: machine.sizeBytes(),
    });
    expect(summary.pastVersions).toBeGreaterThan(30);
  });

  it('rejects a damaged snapshot, and reports an incomplete one (K16)', () => {
    const bytes = serialize(createPopulatedMachine());
    const truncated = new KvSnapshotInspector();
    writeInChunks(bytes.subarray(0, bytes.length - 1), truncated);
    expect(truncated.whole).toBe(false);
    const damaged = bytes.slice();
    damaged[bytes.length >> 1] = (damaged[bytes.length >> 1] as number) ^ 1;
    expect(() => writeInChunks(damaged, new KvSnapshotInspector())).toThrow(
      expect.objectContaining({ code: 'MalformedBytes' }),
    );
  });
});

// `KvSnapshotRestorer` rewrites a snapshot so that a new cluster can be bootstrapped from it.
describe('a snapshot for a new cluster', () => {
  it('can bump the revision, so that the old cluster’s clients must re-read their data (K16)', () => {
    const machine = createPopulatedMachine();
    apply(machine, { type: 'leaseGrant', id: 7n, ttlSeconds: 60 });
    apply(machine, { type: 'put', key: utf8('leased'), value: utf8('x'), lease: 7n });
    const restored = new KvStateMachine();
    const stagedSnapshot = restored.stageSnapshot();
    const restorer = new KvSnapshotRestorer(stagedSnapshot, { skippedRevisions: 1_000 });
    writeInChunks(serialize(machine), restorer);
    expect(restorer.whole).toBe(true);
    stagedSnapshot.install();
    const revision = machine.revision() + 1_000;
    expect([restored.revision(), restored.compactRevision()]).toEqual([revision, revision]);
    const allKeys: KvRequest = { type: 'range', key: new Uint8Array([0]), rangeEnd: new Uint8Array([0]) };
    expect(extractKvs(restored.query(allKeys))).toEqual(extractKvs(machine.query(allKeys)));
    expect(restored.query({ ...allKeys, revision: revision - 1 })).toEqual({ type: 'error', code: 'compacted' });
    // No past versions are left, so the new cluster does not have to store them.
    const inspector = new KvSnapshotInspector();
    inspector.write(serialize(restored));
    expect(inspector.summary().pastVersions).toBe(0);
    apply(restored, { type: 'put', key: utf8('leased'), value: utf8('y') });
    apply(restored, { type: 'compact', revision: revision + 1 });
    expect(restored.compactRevision()).toBe(revision + 1);
  });

  it('keeps all data and revisions, but not the old cluster’s members, sessions or index (R26, K16)', () => {
    const machine = createPopulatedMachine();
    const restored = new KvStateMachine();
    const stagedSnapshot = restored.stageSnapshot();
    const restorer = new KvSnapshotRestorer(stagedSnapshot);
    writeInChunks(serialize(machine), restorer);
    expect(restorer.whole).toBe(true);
    stagedSnapshot.install();
    expect(restored.appliedIndex()).toBe(1);
    expect(restored.configuration().length).toBe(0);
    expect(restored.contains(2, 5, 3)).toBe(false);
    const allKeys: KvRequest = { type: 'range', key: new Uint8Array([0]), rangeEnd: new Uint8Array([0]) };
    for (const revision of [0, 25, 60]) {
      expect(restored.query({ ...allKeys, revision })).toEqual(machine.query({ ...allKeys, revision }));
    }
    expect(restored.revision()).toBe(machine.revision());
    // A new member's first request is accepted, because the old sessions are gone.
    const origin = { member: 2, boot: 1, sequence: 1, acknowledgedThrough: 0 };
    const command = encodeKvRequest({ type: 'put', key: utf8('new'), value: utf8('x') });
    expect(restored.apply({ term: 2, index: 2, origin, command })).toMatchObject({ type: 'ok' });
  });
});
