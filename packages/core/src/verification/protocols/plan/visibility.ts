/** Measures t-visibility: how long after its acknowledgement a write becomes visible to reads. */
import { defined } from '../../../base/assert.ts';
import { LEVELS, type Level, type RegisterOutcome, type Tag } from '../../../registers/index.ts';
import { compareTags } from '../../../registers/version.ts';
import type { Simulation } from '../../simulation/simulation.ts';
import { SchedulingActor } from './agent.ts';
import type { PlanTypes } from './member.ts';
import { type PlanRandom, WeightedChoice } from './random.ts';
import { getMemberRegions, type PlanSpec } from './spec.ts';

/**
 * The delays between a write's acknowledgement and the reads that probe for it, in microseconds: zero, then from half a
 * millisecond to ten seconds.
 */
export const PROBE_DELAYS_US: readonly number[] = computeProbeDelays();

function computeProbeDelays(): number[] {
  const delaysUs = [0, 500, 700];
  for (const powerUs of [1_000, 10_000, 100_000, 1_000_000]) {
    for (const tenths of [10, 15, 20, 30, 50, 70]) delaysUs.push((tenths * powerUs) / 10);
  }
  return [...delaysUs, 10_000_000];
}

/**
 * The probe delays for reads at the `strong` level: a small subset of `PROBE_DELAYS_US`, so that each delay gets enough
 * samples.
 */
export const STRONG_PROBE_DELAYS_US: readonly number[] = [
  0, 1_000, 10_000, 50_000, 100_000, 200_000, 500_000, 1_000_000,
];

interface Probe {
  readonly key: string;
  /** The timestamp of the write that the probe looks for. */
  readonly tag: Tag;
  readonly member: number;
  readonly pair: LevelPair;
  readonly writerRegion: number;
  readonly readerRegion: number;
  readonly delayIndex: number;
}

/** The probe counts for one pair of a write level and a read level. */
interface LevelPair {
  readonly writeLevel: Level;
  readonly readLevel: Level;
  probesStarted: number;
  /** Number of probing reads, and how many of them saw the write, indexed by writer region, reader region and delay. */
  readonly attempts: Uint32Array;
  readonly hits: Uint32Array;
}

/** How soon writes become visible, for one combination of write and read consistency level. */
export interface PlannedVisibility {
  /** The consistency level of the writes. */
  readonly written: Level;
  /** The consistency level of the reads. */
  readonly read: Level;
  /** The name of the writer's region, or null for all regions. */
  readonly writer: string | null;
  /** The name of the reader's region, or null for all regions. */
  readonly reader: string | null;
  readonly probes: number;
  /** For each delay in `PROBE_DELAYS_US`, the fraction of reads that saw the write, or null if there were no reads. */
  readonly seen: readonly (number | null)[];
}

/**
 * Sends probe reads to find out when an acknowledged write becomes visible. A read below the `strong` level is local to
 * one member, and is repeated until it sees the write. Local reads are monotonic, so all longer delays then count as
 * hits. A `strong` read is sent only once per write, because it may propagate the value and so distort later probes.
 */
export class VisibilityProber extends SchedulingActor<Probe> {
  readonly #spec: PlanSpec;
  readonly #random: PlanRandom;
  readonly #readerRegionChoice: WeightedChoice;
  readonly #membersByRegion: readonly (readonly number[])[];
  readonly #pairs: readonly LevelPair[];
  readonly #pendingProbes = new Map<number, Probe>();

  constructor(simulation: Simulation<PlanTypes>, spec: PlanSpec, random: PlanRandom) {
    super(simulation);
    this.#spec = spec;
    this.#random = random;
    const { regions, writeLevels, readLevels } = spec;
    this.#readerRegionChoice = new WeightedChoice(regions.map(({ load }) => load));
    const memberRegions = getMemberRegions(spec);
    this.#membersByRegion = regions.map((_, region) => simulation.ids.filter((id) => memberRegions[id - 1] === region));
    const size = regions.length * regions.length * PROBE_DELAYS_US.length;
    this.#pairs = LEVELS.filter((level) => writeLevels[level] > 0).flatMap((writeLevel) =>
      LEVELS.filter((level) => readLevels[level] > 0).map((readLevel) => ({
        writeLevel,
        readLevel,
        probesStarted: 0,
        attempts: new Uint32Array(size),
        hits: new Uint32Array(size),
      })),
    );
  }

  get isFinished(): boolean {
    return this.scheduledCount === 0 && this.#pendingProbes.size === 0;
  }

  onWritten(key: string, tag: Tag, level: Level, writerRegion: number): void {
    const unfinishedPairs = this.#pairs.filter(
      ({ writeLevel, probesStarted }) => writeLevel === level && probesStarted < this.#spec.probes,
    );
    const [first] = unfinishedPairs;
    if (first === undefined) return;
    const pair = unfinishedPairs.reduce((min, each) => (each.probesStarted < min.probesStarted ? each : min), first);
    const readerRegion = this.#readerRegionChoice.sample(this.#random);
    const aliveMembers = (this.#membersByRegion[readerRegion] ?? []).filter((id) => this.simulation.member(id).alive);
    if (aliveMembers.length === 0) return;
    const member = defined(aliveMembers[this.#random.below(aliveMembers.length)], 'a running member is chosen');
    pair.probesStarted++;
    // A strong read gets a random delay. Any other read starts at the first delay, which is zero.
    const delayCount = pair.readLevel === 'strong' ? STRONG_PROBE_DELAYS_US.length : 1;
    const delayUs = defined(STRONG_PROBE_DELAYS_US[this.#random.below(delayCount)], 'the delay index is in range');
    const delayIndex = PROBE_DELAYS_US.indexOf(delayUs);
    this.schedule(delayUs, { key, tag, member, pair, writerRegion, readerRegion, delayIndex });
  }

  onOutcome(id: number, outcome: RegisterOutcome): void {
    const probe = this.#pendingProbes.get(id);
    if (probe === undefined) return;
    this.#pendingProbes.delete(id);
    // Failed reads say nothing about staleness.
    if (outcome.type !== 'read') return;
    const sawWrite = compareTags(outcome.tag, probe.tag) >= 0;
    if (probe.pair.readLevel === 'strong') return this.#recordProbe(probe, probe.delayIndex, sawWrite);
    if (sawWrite) {
      for (let index = probe.delayIndex; index < PROBE_DELAYS_US.length; index++) this.#recordProbe(probe, index, true);
      return;
    }
    this.#recordProbe(probe, probe.delayIndex, false);
    const delayIndex = probe.delayIndex + 1;
    const nextUs = PROBE_DELAYS_US[delayIndex];
    if (nextUs !== undefined)
      this.schedule(nextUs - (PROBE_DELAYS_US[probe.delayIndex] ?? 0), { ...probe, delayIndex });
  }

  report(): PlannedVisibility[] {
    const allRegions = this.#spec.regions.map((_, region) => region);
    return this.#pairs.flatMap((pair) => [
      this.#summarize(pair, allRegions, allRegions, null, null),
      ...(allRegions.length === 1
        ? []
        : allRegions.flatMap((writer) => allRegions.map((reader) => this.#summarizeRegionPair(pair, writer, reader)))),
    ]);
  }

  protected onDue(probe: Probe): void {
    const { pair, key, member } = probe;
    const { timeoutUs } = this.#spec;
    const id = this.simulation.sendRequest(member, {
      type: 'read',
      key,
      level: pair.readLevel,
      degradeTo: null,
      timeoutUs,
      token: null,
    });
    if (id !== 0) this.#pendingProbes.set(id, probe);
  }

  #summarizeRegionPair(pair: LevelPair, writer: number, reader: number): PlannedVisibility {
    const name = (region: number): string => defined(this.#spec.regions[region], 'a region has a name').name;
    return this.#summarize(pair, [writer], [reader], name(writer), name(reader));
  }

  #summarize(
    { writeLevel, readLevel, attempts, hits }: LevelPair,
    writers: readonly number[],
    readers: readonly number[],
    writer: string | null,
    reader: string | null,
  ): PlannedVisibility {
    const sum = (counts: Uint32Array, delayIndex: number): number =>
      writers.reduce(
        (a, w) => a + readers.reduce((b, r) => b + (counts[this.#counterIndex(w, r, delayIndex)] ?? 0), 0),
        0,
      );
    const readCounts = PROBE_DELAYS_US.map((_, delayIndex) => sum(attempts, delayIndex));
    return {
      written: writeLevel,
      read: readLevel,
      writer,
      reader,
      probes: readLevel === 'strong' ? readCounts.reduce((a, b) => a + b, 0) : (readCounts[0] ?? 0),
      seen: readCounts.map((count, delayIndex) => (count === 0 ? null : sum(hits, delayIndex) / count)),
    };
  }

  #recordProbe({ pair, writerRegion, readerRegion }: Probe, delayIndex: number, sawWrite: boolean): void {
    const index = this.#counterIndex(writerRegion, readerRegion, delayIndex);
    pair.attempts[index] = (pair.attempts[index] ?? 0) + 1;
    if (sawWrite) pair.hits[index] = (pair.hits[index] ?? 0) + 1;
  }

  #counterIndex(writer: number, reader: number, delayIndex: number): number {
    return (writer * this.#spec.regions.length + reader) * PROBE_DELAYS_US.length + delayIndex;
  }
}
