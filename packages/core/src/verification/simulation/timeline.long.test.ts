import { describe, expect, it } from 'vitest';
import {
  crash,
  directWorkload,
  type Fault,
  type Participant,
  type ParticipantTypes,
  participants,
  type Scenario,
  type Self,
  scenario,
  seconds,
  swarm,
} from '../index.ts';
import { generalPaxos } from '../protocols/paxos/searches.ts';
import { generalRaft } from '../protocols/raft/searches.ts';
import { EVENTS_PER_HASH, Run } from './search/run.ts';
import { Timeline } from './timeline.ts';
import { RandomStreams, STREAM_IDS } from './world/random-streams.ts';
import { hashOf } from './world/rolling-hash.ts';

type Ping = { readonly type: 'ping'; readonly round: number };

/** A scenario whose members count pings. With `usesUnsavedState`, they depend on a counter that checkpoints omit. */
function pingScenario(usesUnsavedState = false): Scenario<ParticipantTypes> {
  class Member implements Participant<Ping> {
    state = { round: 0 };
    #unsavedCount = 0;
    readonly #self: Self<Ping>;

    constructor(self: Self<Ping>) {
      this.#self = self;
    }

    onStart(): void {
      this.#self.setTimer('next', 5_000);
    }

    onMessage(from: number, { round }: Ping): void {
      this.#unsavedCount++;
      if (round % 2 === 0) this.#self.send(from, { type: 'ping', round: round + 1 });
      if (usesUnsavedState && this.#unsavedCount % 10 === 0) this.#self.broadcast({ type: 'ping', round: 1 });
    }

    onOperation(id: number): void {
      this.#self.ok(id, this.state.round);
    }

    onTimer(): void {
      this.state.round += 2;
      this.#self.broadcast({ type: 'ping', round: this.state.round + this.#self.draw(2) });
      this.#self.setTimer('next', 5_000 + this.#self.draw(5_000));
    }
  }
  return scenario({
    replicas: participants<Ping, { round: number }>({
      name: 'pings',
      members: 3,
      messages: ['ping'],
      create: (self) => new Member(self),
    }),
    faultPhaseUs: seconds(1),
  })
    .workload(directWorkload('rounds', 'none', () => ({ f: 'read', key: '', value: null })))
    .faults(swarm(crash()))
    .eventually('something was answered', { withinUs: seconds(1), holds: ({ operations }) => operations.ok > 0 });
}

const CRASH: Fault = { type: 'crash', member: 1, power: true };

/** Runs without checkpoints. Returns the state hash right after each of `eventNumbers`, and the final report. */
function runUninterrupted(spec: Scenario<never>['spec'], seed: number, eventNumbers: readonly number[]) {
  const run = new Run(spec, seed, { record: true });
  const stateHashes = new Map<number, string>();
  let previousEvent = -1;
  do {
    const { events: currentEvent } = run.simulation;
    if (currentEvent !== previousEvent && eventNumbers.includes(currentEvent))
      stateHashes.set(currentEvent, hashOf(run.save()));
    previousEvent = currentEvent;
  } while (run.step());
  return { saved: stateHashes, events: run.simulation.events, report: run.report() };
}

describe('a timeline (a run that can seek to any event)', () => {
  it.each([
    ['Raft', generalRaft(), [8]],
    ['Paxos', generalPaxos(), [3]],
    ['participants', pingScenario(), [1, 2]],
  ] as const)('after each seek, has the same state as an uninterrupted run (%s)', (_, scenario, seeds) => {
    for (const seed of seeds) {
      const { spec } = scenario as unknown as Scenario<never>;
      const { events } = new Run(spec, seed).play();
      const random = new RandomStreams(seed);
      const seekTargets = Array.from({ length: 8 }, () => random.nextInt(STREAM_IDS.plan, 0, events));
      seekTargets.push(0, events - 1, 1, events);
      const { saved, report } = runUninterrupted(spec, seed, seekTargets);
      const timeline = new Timeline(() => new Run(spec, seed, { record: true }), { checkpointEvents: 500 });
      for (const event of seekTargets) {
        expect(timeline.seek(event)).toBe(event);
        expect(hashOf(timeline.run.save()), `seed ${seed}, event ${event}`).toBe(saved.get(event));
      }
      expect(timeline.end()).toEqual(report);
      timeline.seek(events);
      expect(hashOf(timeline.run.save()), 'the last event, and nothing after it').toBe(saved.get(events));
      timeline.seek(seekTargets[0] as number);
      expect(timeline.end(), 'again, from a checkpoint').toEqual(report);
    }
  });

  it('ends with the same violation as an uninterrupted run, even after seeking backward', () => {
    const failingScenario = generalRaft().always({
      name: 'Two',
      holds: ({ operations }) => operations.ok < 200 || 'too many',
    });
    const { violation, events } = failingScenario.record(4);
    const timeline = failingScenario.timeline(4);
    expect(violation).toMatchObject({ rule: 'Two' });
    expect(timeline.end().violation).toEqual(violation);
    timeline.seek(100);
    expect(timeline.run.report().violation).toBeNull();
    expect(timeline.seek(1_000_000)).toBe(events);
    expect(timeline.run.report().violation).toEqual(violation);
  });

  it('records a hash for every event, consistent with the hashes in the run report', () => {
    const { hashes, events } = generalRaft().record(4);
    const timeline = generalRaft().timeline(4);
    for (const [i, hash] of hashes.entries()) {
      timeline.seek((i + 1) * EVENTS_PER_HASH);
      expect(Number.parseInt(timeline.run.simulation.hash.slice(0, 12), 16)).toBe(hash);
    }
    expect(timeline.reaches(events)).toBe(true);
    expect(timeline.reaches(events + 1)).toBe(false);
    expect(timeline.stepsAt(700).at(-1)).toMatchObject({ events: 700, fingerprint: timeline.hashAt(700) });
  });

  it('stays within its memory limit, and still seeks to the exact event', () => {
    const unlimited = generalRaft().timeline(4);
    unlimited.end();
    const memoryBytesMax = 2_000_000;
    const limited = generalRaft().timeline(4, { checkpointEvents: 100, memoryBytesMax });
    limited.end();
    expect(limited.memoryBytes).toBeLessThanOrEqual(memoryBytesMax);
    expect(limited.memoryBytes).toBeGreaterThan(memoryBytesMax / 4);
    for (const event of [6_789, 777, 3_333]) {
      for (const timeline of [unlimited, limited]) timeline.seek(event);
      expect(hashOf(limited.run.save())).toBe(hashOf(unlimited.run.save()));
    }
  });

  it('replays a trace and can seek backward in it', () => {
    const recorded = generalRaft().record(6);
    if (recorded.trace === null) throw new Error('expected the recorded run to have a trace');
    const timeline = generalRaft().timeline(6, { trace: recorded.trace });
    timeline.end();
    timeline.seek(2_500);
    expect(timeline.end()).toEqual(generalRaft().replay(recorded.trace));
  });

  it('reports a process that keeps state outside its checkpoints', () => {
    const timeline = pingScenario(true).timeline(1, { checkpointEvents: 25 });
    timeline.end();
    const seekAll = (): void => {
      for (let event = timeline.computedEvents - 1; event > 0; event -= 20) timeline.seek(event);
    };
    expect(seekAll).toThrow(expect.objectContaining({ code: 'RunDiffers' }));
  });
});

describe('a fork', () => {
  it('can be changed without affecting the original timeline', () => {
    const timeline = generalRaft().timeline(5);
    const originalReport = timeline.end();
    timeline.seek(1_234);
    const fork = timeline.fork();
    fork.change((run) => run.inject(CRASH));
    const forkReport = fork.end();
    expect(forkReport.hash).not.toBe(originalReport.hash);
    expect(forkReport.faults.crash).toBeGreaterThanOrEqual(1);
    expect(forkReport.faultTimes).toContainEqual({ atUs: timeline.run.simulation.nowUs, fault: CRASH });
    expect(timeline.end()).toEqual(originalReport);
    expect(fork.hashAt(1_233)).toBe(timeline.hashAt(1_233));
  });

  it('ends like the original timeline if it is not changed', () => {
    const timeline = generalRaft().timeline(5);
    timeline.seek(2_000);
    expect(timeline.fork().end()).toEqual(timeline.end());
  });

  it('can seek to events before and after its changes', () => {
    const fork = generalRaft().timeline(5).fork();
    for (const [event, member] of [
      [0, 1],
      [1_000, 1],
      [2_000, 2],
      [2_000, 3],
    ] as const) {
      fork.seek(event);
      fork.change((run) => run.inject({ type: 'clock', member, driftPpm: 77, stepMs: 0 }));
    }
    const finalReport = fork.end();
    const changeCounts = [0, 999, 2_001, 1_000, 1_999, 2_000].map((event) => {
      fork.seek(event);
      const { faultTimes } = fork.run.report();
      return [event, faultTimes.filter(({ fault }) => fault.type === 'clock' && fault.driftPpm === 77).length];
    });
    expect(Object.fromEntries(changeCounts)).toEqual({ 0: 1, 999: 1, 1_000: 2, 1_999: 2, 2_000: 4, 2_001: 4 });
    expect(fork.end()).toEqual(finalReport);
  });

  it('discards the already computed events that follow the point of a change', () => {
    const stateHashes = [[1_900, 1_200], [1_200]].map((seekTargets) => {
      const timeline = generalRaft().timeline(5);
      if (seekTargets.length > 1) timeline.end();
      for (const event of seekTargets) timeline.seek(event);
      timeline.change((run) => run.inject(CRASH));
      timeline.seek(1_800);
      return hashOf(timeline.run.save());
    });
    expect(stateHashes[0]).toBe(stateHashes[1]);
  });

  it('rejects a change after the run has ended', () => {
    const timeline = pingScenario().timeline(1);
    timeline.end();
    expect(() => timeline.change(() => {})).toThrow(expect.objectContaining({ code: 'RunIsOver' }));
  });
});
