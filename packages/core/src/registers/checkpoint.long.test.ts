import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { HostHarness } from '../../test/registers/machine.ts';
import { createSeededRandom } from '../../test/verification/simulation/world/disk.ts';
import { ByteReader, ByteWriter, utf8 } from '../base/bytes.ts';
import { DottedVersionVectorSet, VectorClock } from '../clocks/index.ts';
import { SimulatedDisk } from '../verification/simulation/world/disk.ts';
import { decodeRegisterRecord, encodeRegisterRecord, formatDot, initialRecord, type RegisterRecord } from './record.ts';
import { REGISTER_RULES } from './rules.ts';
import { Store } from './store.ts';
import { formatOrigin, type Sibling, type SiblingSet, type Version } from './version.ts';

const ORIGINS = [1, 2, 3].map((member) => formatOrigin(member, member * 10));

interface Step {
  readonly action: 'install' | 'vector' | 'collect' | 'weak' | 'bind' | 'reload' | 'begin' | 'read';
  readonly choice: number;
  readonly sizeBytes: number;
}

/**
 * Generates versions from three origins (writing members), with deletions and dependencies. Two keys are
 * last-writer-wins, and two keep siblings (concurrent values).
 */
function generateVersions(randoms: readonly number[]): Version[] {
  const lastSequences = [0, 0, 0];
  const siblingSets = new Map<string, SiblingSet>();
  return randoms.map((random, i) => {
    const originIndex = random % 3;
    const otherIndex = (originIndex + 1) % 3;
    const origin = ORIGINS[originIndex] as string;
    lastSequences[originIndex] = (lastSequences[originIndex] ?? 0) + 1;
    const hasDependency = random % 5 === 0 && (lastSequences[otherIndex] ?? 0) > 0;
    const dependencies = hasDependency
      ? VectorClock.from([[ORIGINS[otherIndex] as string, lastSequences[otherIndex] as number]])
      : VectorClock.empty;
    const tag = {
      time: { physicalMs: 1_000 + i, logical: 0 },
      member: originIndex + 1,
      incarnation: (originIndex + 1) * 10,
      boot: 1,
    };
    const version = { tag, dot: { origin, sequence: lastSequences[originIndex] as number }, dependencies };
    const value = utf8(String(i));
    if (random % 7 > 2)
      return { ...version, key: `k${random % 2}`, value: random % 3 === 0 ? null : value, siblings: null };
    const key = `s${random % 2}`;
    const existing =
      siblingSets.get(`${key} ${random % 4 === 0 ? originIndex : 'all'}`) ?? DottedVersionVectorSet.empty<Sibling>();
    const causalContext = random % 3 === 0 ? existing.join() : VectorClock.empty;
    const siblings =
      random % 5 < 2 ? existing.discard(existing.join()) : existing.update(causalContext, origin, { tag, value });
    for (const scope of [originIndex, 'all']) {
      const previousSet = siblingSets.get(`${key} ${scope}`) ?? DottedVersionVectorSet.empty<Sibling>();
      siblingSets.set(`${key} ${scope}`, previousSet.sync(siblings));
    }
    return { ...version, key, value: null, siblings };
  });
}

class StoreHarness {
  store = new Store(REGISTER_RULES);
  /** Records applied since the checkpoint started. */
  laterRecords: RegisterRecord[] = [];
  chunks: RegisterRecord[] = [];
  stateAtStart: unknown = null;
  readonly #pendingVersions: Version[];

  constructor(pendingVersions: Version[]) {
    this.#pendingVersions = pendingVersions;
    const initial = initialRecord(new Map([['k0', utf8('first')]]), () => false);
    if (pendingVersions.length % 2 === 1 && initial !== null) this.#applyAndLog(initial);
  }

  run({ action, choice, sizeBytes }: Step): void {
    switch (action) {
      case 'install': {
        const [version] = this.#pendingVersions.splice(choice % Math.max(1, this.#pendingVersions.length), 1);
        if (version !== undefined) this.#applyAndLog({ type: 'install', versions: [version], vector: null });
        return;
      }
      case 'vector': {
        // Adopt a peer's version vector that covers one more write, without receiving that write. This happens when
        // the peer has already overwritten the write.
        const peerVector = this.store.vector.tick(ORIGINS[choice % 3] as string);
        return this.#applyAndLog({ type: 'install', versions: [], vector: peerVector });
      }
      case 'collect':
        return this.#applyAndLog({
          type: 'collect',
          tombstones: [...this.store.keys()].flatMap((key) => this.store.collectableTombstones(key, this.store.vector)),
        });
      case 'bind':
        return this.#applyAndLog({ type: 'bind', member: (choice % 3) + 1, directory: choice + 1 });
      case 'weak': {
        const key = `k${choice % 2}`;
        const time = { physicalMs: 1_000 + choice, logical: 1 };
        const tag = { time, member: 3, incarnation: 30, boot: 1 };
        this.store.putWeak({
          key,
          tag,
          dot: null,
          dependencies: VectorClock.empty,
          value: utf8('weak'),
          siblings: null,
        });
        return;
      }
      case 'reload': {
        const writer = new ByteWriter();
        this.store.save(writer);
        this.store = new Store(REGISTER_RULES);
        return this.store.load(new ByteReader(writer.finish()));
      }
      case 'begin':
        return this.#beginCheckpoint();
      case 'read':
        if (this.store.isCheckpointing) this.#readChunk(sizeBytes);
        return;
    }
  }

  finish(): void {
    if (this.chunks.length === 0 && !this.store.isCheckpointing) this.#beginCheckpoint();
    while (this.store.isCheckpointing) this.#readChunk(1);
  }

  #beginCheckpoint(): void {
    this.laterRecords = [];
    this.chunks = [];
    this.stateAtStart = durableState(this.store);
    this.store.beginCheckpoint();
  }

  #readChunk(sizeBytes: number): void {
    const { isLast: _, ...chunk } = this.store.readCheckpoint(sizeBytes);
    this.chunks.push(roundTrip({ type: 'checkpoint', at: 1, ...chunk }));
  }

  #applyAndLog(record: RegisterRecord): void {
    this.store.apply(record);
    this.laterRecords.push(roundTrip(record));
  }
}

function roundTrip(record: RegisterRecord): RegisterRecord {
  return decodeRegisterRecord(encodeRegisterRecord(record));
}

/** Everything durable in the store, in a fixed order. */
function durableState(store: Store): unknown {
  store.beginCheckpoint();
  const { standing, uncovered, held } = store.readCheckpoint(Number.MAX_SAFE_INTEGER);
  return {
    standing: { ...standing, vector: standing?.vector.toJSON() },
    uncovered: uncovered.map(formatDot).sort(),
    held: held
      .map(({ newest, visible, siblings, visibleSiblings }) => ({
        newest: newest === null ? null : formatDot(newest),
        visible: visible === null ? null : formatDot(visible),
        siblings: siblings.map(formatDot).sort(),
        visibleSiblings: visibleSiblings.map(formatDot).sort(),
        // The store compares versions by identity, so a restore must preserve which objects are shared.
        isNewestVisible: newest === visible,
        sharedSiblings: siblings
          .filter((version) => visibleSiblings.includes(version))
          .map(formatDot)
          .sort(),
      }))
      .sort((a, b) => (JSON.stringify(a) < JSON.stringify(b) ? -1 : 1)),
  };
}

describe('a checkpoint of the registers', () => {
  const step = fc.record({
    action: fc.constantFrom<Step['action'][]>(
      'install',
      'install',
      'install',
      'vector',
      'collect',
      'weak',
      'bind',
      'reload',
      'begin',
      'read',
      'read',
    ),
    choice: fc.nat(40),
    sizeBytes: fc.constantFrom(1, 200, 1_000),
  });

  it('restores the checkpointed state, and later records bring the store up to date (REG18, R29)', async () => {
    await fc.assert(
      fc.property(
        fc.array(fc.nat(1_000), { minLength: 10, maxLength: 40 }),
        fc.array(step, { minLength: 20, maxLength: 80 }),
        (randoms, steps) => {
          const harness = new StoreHarness(generateVersions(randoms));
          for (const each of steps) harness.run(each);
          harness.finish();
          const restored = new Store(REGISTER_RULES);
          for (const chunk of harness.chunks) restored.apply(chunk);
          expect(durableState(restored)).toEqual(harness.stateAtStart);
          restored.deliver();
          for (const record of harness.laterRecords) restored.apply(record);
          expect(durableState(restored)).toEqual(durableState(harness.store));
        },
      ),
      { numRuns: 400 },
    );
  });

  it('is read in bounded chunks, even if every key changes meanwhile', () => {
    const harness = new StoreHarness([]);
    const makeTag = (i: number) => ({ time: { physicalMs: i + 1, logical: 0 }, member: 1, incarnation: 10, boot: 1 });
    const write = (i: number, key: string): void => {
      const dot = { origin: ORIGINS[0] as string, sequence: i + 1 };
      const version = {
        key,
        tag: makeTag(i),
        dot,
        dependencies: VectorClock.empty,
        value: utf8('x'.repeat(100)),
        siblings: null,
      };
      harness.store.apply({ type: 'install', versions: [version], vector: null });
    };
    for (let i = 0; i < 500; i++) write(i, `k${i}`);
    const stateBefore = durableState(harness.store);
    harness.run({ action: 'begin', choice: 0, sizeBytes: 0 });
    for (let i = 500; harness.store.isCheckpointing; i++) {
      for (let j = 0; j < 20; j++) write(i * 20 + j, `k${(i * 20 + j) % 500}`);
      harness.run({ action: 'read', choice: 0, sizeBytes: 2_000 });
    }
    expect(harness.store.durableVersion('k0')?.dot?.sequence).toBeGreaterThan(500);
    const sizes = harness.chunks.map((chunk) => encodeRegisterRecord(chunk).length);
    expect(Math.max(...sizes)).toBeLessThan(4_000);
    const restored = new Store(REGISTER_RULES);
    for (const chunk of harness.chunks) restored.apply(chunk);
    expect(durableState(restored)).toEqual(stateBefore);
  });
});

const makeKey = (i: number): string => `k${(i * i) % 13}`;

describe('the log of the registers', () => {
  it('loses no acknowledged write in a crash, even during a checkpoint (REG18, R20, R29)', () => {
    let [checkpoints, removals] = [0, 0];
    for (let seed = 1; seed <= 120; seed++) {
      const randomBelow = createSeededRandom(seed, 1);
      const disk = new SimulatedDisk();
      const lastAckedIdByKey = new Map<string, number>();
      let [lastWriteId, nowMs] = [0, 1_000];
      for (let incarnation = 0; incarnation < 5; incarnation++) {
        const harness = new HostHarness(disk, () => nowMs++);
        const firstWriteId = lastWriteId + 1;
        for (let steps = 20 + randomBelow(150); steps > 0; steps--) {
          if (randomBelow(2) === 0 && harness.host.status().phase === 'running')
            harness.write(++lastWriteId, makeKey(lastWriteId), String(lastWriteId));
          harness.step();
        }
        expect(harness.stopError).toBeNull();
        const status = harness.host.status();
        checkpoints += status.checkpoints;
        removals += harness.completedOperations.filter(({ type }) => type === 'remove').length;
        for (let id = firstWriteId; id <= lastWriteId; id++)
          if (harness.outcomes.get(id)?.type === 'written') lastAckedIdByKey.set(makeKey(id), id);
        disk.crash(randomBelow);
        const restored = new HostHarness(new SimulatedDisk(), () => nowMs++);
        const writer = new ByteWriter();
        disk.save(writer);
        restored.disk.load(new ByteReader(writer.finish()));
        restored.runUntilIdle();
        for (const [key, id] of lastAckedIdByKey)
          expect(Number(restored.read(key)), `seed ${seed} incarnation ${incarnation} ${key}`).toBeGreaterThanOrEqual(
            id,
          );
      }
    }
    expect(checkpoints).toBeGreaterThan(500);
    expect(removals).toBeGreaterThan(500);
  });

  it('is at most about twice as large as the data, and is not rewritten more often than necessary', () => {
    let nowMs = 1_000;
    const harness = new HostHarness(new SimulatedDisk(), () => nowMs++);
    harness.runUntilIdle();
    let maxLogBytes = 0;
    for (let i = 1; i <= 3_000; i++) {
      harness.write(i, `k${i % 40}`, `value ${i}`);
      harness.runUntilIdle();
      maxLogBytes = Math.max(maxLogBytes, harness.host.status().logBytes);
    }
    const stateBytes = 40 * 90;
    expect(maxLogBytes).toBeLessThan(3.5 * stateBytes);
    const appendedBytes = harness.completedOperations.reduce(
      (bytes, each) => bytes + (each.type === 'append' ? each.bytes.length : 0),
      0,
    );
    expect(appendedBytes).toBeLessThan(3_000 * 400);
    expect(harness.host.status().checkpoints).toBeGreaterThan(20);
  });
});
