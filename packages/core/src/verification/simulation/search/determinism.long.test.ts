import { describe, expect, it } from 'vitest';
import { SimulatedCluster } from '../../protocols/raft/protocol.ts';
import { generalRaft } from '../../protocols/raft/searches.ts';
import { EventQueue } from '../world/event-queue.ts';
import { RandomStreams, STREAM_IDS } from '../world/random-streams.ts';
import { Run } from './run.ts';
import { formatTrace, parseTrace } from './trace-file.ts';

const { spec } = generalRaft();

describe('a simulated run', () => {
  it('is identical for the same seed, even if another seed runs in between (D2)', () => {
    const firstRun = generalRaft().record(7);
    generalRaft().record(8);
    expect(generalRaft().record(7)).toEqual(firstRun);
  });

  it('differs from seed to seed', () => {
    expect(generalRaft().record(8).hash).not.toBe(generalRaft().record(10).hash);
  });

  it.each([1, 2, 3, 4])(
    'continues with the same hash after it was saved and loaded at random steps (seed %i)',
    (seed) => {
      const uninterruptedRun = new Run(spec, seed);
      let reloadedRun = new Run(spec, seed);
      const random = new RandomStreams(seed);
      for (let round = 0; round < 4; round++) {
        const steps = 100 + random.nextInt(STREAM_IDS.plan, 0, 4_000);
        for (const run of [uninterruptedRun, reloadedRun]) for (let i = 0; i < steps; i++) run.step();
        const bytes = reloadedRun.save();
        reloadedRun = new Run(spec, seed);
        reloadedRun.load(bytes);
        expect(reloadedRun.save()).toEqual(bytes);
      }
      expect(reloadedRun.simulation.steps).toBe(uninterruptedRun.simulation.steps);
      expect(reloadedRun.simulation.hash).toBe(uninterruptedRun.simulation.hash);
      expect(reloadedRun.clients?.history).toEqual(uninterruptedRun.clients?.history);
    },
  );

  it('is reproduced exactly by a replay of its trace', () => {
    for (let seed = 1; seed <= 5; seed++) {
      const recorded = generalRaft().record(seed);
      const { trace } = recorded;
      if (trace === null) throw new Error('expected the recorded run to have a trace');
      const replayed = generalRaft().replay(parseTrace(formatTrace(trace)));
      expect(replayed.hashes, `seed ${seed}`).toEqual(recorded.hashes);
      expect(replayed.hash, `seed ${seed}`).toBe(recorded.hash);
      expect(replayed.history).toEqual(recorded.history);
    }
  });

  it('is unchanged when an extra value is drawn from an unrelated random stream (D1)', () => {
    const traceEvents = (shouldDrawExtra: boolean): string[] => {
      const cluster = new SimulatedCluster({ seed: 5, members: 3 });
      const eventLog: string[] = [];
      cluster.trace = ({ timeUs, sequence, event }) =>
        eventLog.push(`${timeUs} ${sequence} ${event.member} ${event.type}`);
      cluster.run(300_000);
      if (shouldDrawExtra) cluster.member(2).world.random.below(999, 10);
      if (shouldDrawExtra) cluster.random.nextInt(STREAM_IDS.nemesis, 0, 10);
      cluster.run(700_000);
      return eventLog;
    };
    const baselineEvents = traceEvents(false);
    expect(baselineEvents.length).toBeGreaterThan(100);
    expect(traceEvents(true)).toEqual(baselineEvents);
  });
});

describe('the event queue', () => {
  it('orders events by time; on a tie, timers come first, and then insertion order decides', () => {
    const queue = new EventQueue();
    const random = new RandomStreams(1);
    for (let i = 0; i < 500; i++) {
      const timeUs = random.nextInt(1, 0, 50);
      if (random.nextInt(2, 0, 2) === 0) queue.push(timeUs, { type: 'timer', member: 0, owner: 0, token: i });
      else queue.push(timeUs, { type: 'turn', member: 1, epoch: i });
    }
    let previousEvent = { timeUs: -1, timer: true, sequence: 0 };
    for (let queued = queue.pop(); queued !== null; queued = queue.pop()) {
      const currentEvent = { timeUs: queued.timeUs, timer: queued.event.type === 'timer', sequence: queued.sequence };
      const isSameCategory = currentEvent.timer === previousEvent.timer;
      const isOrdered = isSameCategory ? currentEvent.sequence > previousEvent.sequence : previousEvent.timer;
      expect(
        currentEvent.timeUs > previousEvent.timeUs || (currentEvent.timeUs === previousEvent.timeUs && isOrdered),
      ).toBe(true);
      previousEvent = currentEvent;
    }
    expect(queue.size).toBe(0);
  });
});
