import { COUNT, checkArgument } from '../../../base/argument-checks.ts';
import { segmentNumber } from '../../../log/format.ts';
import type { DiskOperation } from '../../../world/world.ts';
import { planSlowInboundLinks } from './networks.ts';
import { linksBetween } from './partitions.ts';
import {
  createFaultSource,
  type FaultContext,
  type FaultSource,
  pickRandom,
  planImmediately,
  type RandomInt,
  shuffle,
} from './source.ts';

/**
 * Bit rot affects only files of at least this size, and only their first quarter. Both limits ensure that intact
 * records follow the damage, so that a member can distinguish bit rot from a torn write.
 */
const ROT_MIN_BYTES = 8_192;
const BLOCK_BYTES = 4_096;
const STORE_PREFIX = 'store-';
/** While one disk is stalled, a second stall is allowed with a probability of 1 in this number. */
const STALL_OVERLAP_ONE_IN = 16;

/** Fault sources that damage, fill or slow down disks. */
export const disk = {
  /** A disk operation fails. The member must stop, and may be restarted (rule R24 in zoo/README.md). */
  error(): FaultSource {
    const failures: readonly [DiskOperation['type'], string][] = [
      ['sync', 'EIO'],
      ['append', 'EIO'],
      ['append', 'ENOSPC'],
      ['syncDirectory', 'EIO'],
      ['read', 'EIO'],
    ];
    return createFaultSource('disk error', 1, (context, randomInt) => {
      const [operation, code] = failures[randomInt(failures.length)] as [DiskOperation['type'], string];
      return planImmediately({ type: 'diskError', member: pickRandom(context.ids, randomInt), operation, code });
    });
  },

  /** The disk is full for a while. */
  full(): FaultSource {
    return createFaultSource('disk full', 1, (context, randomInt) => {
      const member = pickRandom(context.ids, randomInt);
      return [
        { afterUs: 0, act: { type: 'diskFull', member, full: true } },
        { afterUs: randomInt(context.paceUs * 10), act: { type: 'diskFull', member, full: false } },
      ];
    });
  },

  /** One disk, or every disk, is up to 200 times slower for a while, so that writes stay in flight for a long time. */
  slow(): FaultSource {
    return createFaultSource('disk slow', 1, (context, randomInt) => {
      const slowMembers = randomInt(2) === 0 ? [pickRandom(context.ids, randomInt)] : context.ids;
      const slowdownFactor = 2 + randomInt(200);
      const durationUs = context.paceUs + randomInt(context.paceUs * 15);
      return slowMembers.flatMap((member) => [
        { afterUs: 0, act: { type: 'diskSlow', member, times: slowdownFactor } },
        { afterUs: durationUs, act: { type: 'diskSlow', member, times: 1 } },
      ]);
    });
  },

  /**
   * A disk hangs for a while: the process runs, but no disk operation completes. Half of the stalls target the leader's
   * disk. One stall in three affects only the key-value store's file, if the member has one.
   */
  stall(): FaultSource {
    return createFaultSource('disk stall', 1, (context, randomInt) => {
      // Overlapping stalls are kept rare. Stalls are long, so frequent overlaps would leave no healthy majority, and
      // liveness could not be checked.
      if (context.ids.some((id) => context.isStalled?.(id) === true) && randomInt(STALL_OVERLAP_ONE_IN) > 0) return [];
      const leader = context.leader();
      const member = leader !== 0 && randomInt(2) === 0 ? leader : pickRandom(context.ids, randomInt);
      const prefix = randomInt(3) === 0 && hasStore(context, member) ? STORE_PREFIX : '';
      return [
        { afterUs: 0, act: { type: 'diskStall', member, stalled: true, prefix } },
        {
          afterUs: context.paceUs + randomInt(context.paceUs * 25),
          act: { type: 'diskStall', member, stalled: false, prefix },
        },
      ];
    });
  },

  /** A bit flips in a record of the key-value store. Only the record's own checksum can detect this. */
  storeRot(): FaultSource {
    return createFaultSource('store rot', 1, (context, randomInt) => {
      const member = pickRandom(context.ids, randomInt);
      return hasStore(context, member) ? planImmediately({ type: 'storeRot', member, pick: randomInt(2 ** 30) }) : [];
    });
  },

  /**
   * A member loses its disk and restarts with an empty one, under its old ID (rule R26 in zoo/README.md). This happens
   * only while all members are ready, because a cluster that is still forming tolerates fewer losses.
   */
  lost(): FaultSource {
    return createFaultSource('disk lost', 1, (context, randomInt) => {
      const member = pickRandom(context.ids, randomInt);
      if (!context.ids.every((id) => context.isReady(id))) return [];
      return [
        { afterUs: 0, act: { type: 'wipe', member } },
        { afterUs: randomInt(context.paceUs * 2), act: { type: 'restart', member } },
      ];
    });
  },

  /** Bit rot: a durable bit flips. */
  rot(): FaultSource {
    return createFaultSource('bit rot', 1, (context, randomInt) => {
      const location = pickDurableByte(context, randomInt);
      return location === null ? [] : planImmediately({ type: 'rot', ...location, bit: randomInt(8) });
    });
  },

  /**
   * A member loses power, and its newest log segment loses its last bytes even though they were synced. The member may
   * have acknowledged those bytes as part of a quorum. Use this fault only with `Scenario.afterwards`, when the other
   * members have all the data.
   */
  truncated(): FaultSource {
    return createFaultSource('lost end', 1, (context, randomInt) => {
      const leader = context.leader();
      const member = context.ids.includes(leader) && randomInt(2) === 0 ? leader : pickRandom(context.ids, randomInt);
      const tail = pickLogTail(context, member, randomInt);
      if (tail === null) return [];
      return planImmediately({ type: 'crash', member, power: true }, { type: 'truncate', member, ...tail });
    });
  },

  /** A misdirected write: the next write lands at the wrong offset of its file. */
  misdirect(): FaultSource {
    return createFaultSource('misdirected write', 1, (context, randomInt) => {
      const location = pickDurableByte(context, randomInt);
      return location === null ? [] : planImmediately({ type: 'misdirect', ...location });
    });
  },
};

/**
 * The end of a member's log reads as zeros after a power cut. Shortly before, a peer is cut off so that it lags. In
 * half of the incidents the leader crashes too, which can leave a running majority without a committed entry.
 */
export function zeroedLogTail(): FaultSource {
  return createFaultSource('zeroed log tail', 1, (context, randomInt) => {
    const [member = 0, lagging = 0, ...others] = shuffle(context.ids, randomInt);
    const tail = pickLogTail(context, member, randomInt);
    if (tail === null || lagging === 0) return [];
    // Overlapping incidents must not wear the first segment down to its start either.
    const size = context.durableSizes(member).get(tail.file) ?? 0;
    const maxBytes = Math.min(BLOCK_BYTES, segmentNumber(tail.file) === 1 ? (size - BLOCK_BYTES) >> 1 : size);
    if (maxBytes < 1) return [];
    const afterUs = randomInt(context.paceUs * 3);
    const powerCut = planImmediately(
      { type: 'crash', member, power: true },
      { type: 'truncate', member, file: tail.file, bytes: 1 + (tail.bytes % maxBytes), zeroFill: true },
      ...(randomInt(2) === 0 ? [{ type: 'crashLeader' } as const] : []),
      { type: 'restart', member },
      { type: 'heal' },
    );
    return [
      ...planImmediately({ type: 'partition', shape: 'isolate', links: linksBetween([lagging], [member, ...others]) }),
      ...powerCut.map((step) => ({ ...step, afterUs })),
    ];
  });
}

/** A member restarts with a damaged last write, and recovers behind slow links while its peers keep committing. */
export function slowLogRecovery(): FaultSource {
  return createFaultSource('slow log recovery', 1, (context, randomInt) => {
    const member = pickRandom(context.ids, randomInt);
    const tail = pickLogTail(context, member, randomInt);
    if (tail === null || (context.durableSizes(member).get(tail.file) ?? 0) < BLOCK_BYTES) return [];
    const powerCut = planImmediately(
      { type: 'crash', member, power: true },
      { type: 'truncate', member, file: tail.file, bytes: 16, zeroFill: true },
      { type: 'restart', member },
    );
    return [...powerCut, ...planSlowInboundLinks(context, member, randomInt)];
  });
}

function pickLogTail(
  context: FaultContext,
  member: number,
  randomInt: RandomInt,
): { file: string; bytes: number } | null {
  const segments = [...context.durableSizes(member)].filter(([file]) => segmentNumber(file) !== null);
  const newestSegment = segments.sort(([a], [b]) => (segmentNumber(a) ?? 0) - (segmentNumber(b) ?? 0)).at(-1);
  if (newestSegment === undefined) return null;
  const [file, size] = newestSegment;
  // Keep the start of the first segment intact, because it holds the IDs of the peers' data directories. A member
  // that loses those IDs ignores all peers and must be replaced.
  const maxBytes = segmentNumber(file) === 1 ? Math.max(1, size >> 1) : size;
  return { file, bytes: Math.min(1 + randomInt(Math.max(1, size)), maxBytes) };
}

function hasStore(context: FaultContext, member: number): boolean {
  return [...context.durableSizes(member).keys()].some((file) => file.startsWith(STORE_PREFIX));
}

function pickDurableByte(
  context: FaultContext,
  randomInt: RandomInt,
): { member: number; file: string; offset: number } | null {
  const member = pickRandom(context.ids, randomInt);
  const files = [...context.durableSizes(member)].filter(([, bytes]) => bytes >= ROT_MIN_BYTES);
  const chosenFile = files[randomInt(Math.max(1, files.length))];
  return chosenFile === undefined ? null : { member, file: chosenFile[0], offset: randomInt(chosenFile[1] >> 2) };
}

/** Fault sources that disturb the members' clocks. */
export const clock = {
  /** A member's clocks drift by up to `ppm` parts per million, in either direction. */
  drift(ppm: number): FaultSource {
    checkArgument(COUNT, ppm, 'ppm', 'clock.drift(500)');
    return createFaultSource('clock drift', 1, (context, randomInt) => {
      const member = pickRandom(context.ids, randomInt);
      return planImmediately({ type: 'clock', member, driftPpm: randomInt(2 * ppm + 1) - ppm, stepMs: 0 });
    });
  },

  /** A member's wall clock jumps by up to `ms` milliseconds, forward or back. */
  jump(ms: number): FaultSource {
    checkArgument(COUNT, ms, 'ms', 'clock.jump(1000)');
    return createFaultSource('clock jump', 1, (context, randomInt) =>
      planImmediately({
        type: 'clock',
        member: pickRandom(context.ids, randomInt),
        driftPpm: 0,
        stepMs: randomInt(2 * ms + 1) - ms,
      }),
    );
  },
};
