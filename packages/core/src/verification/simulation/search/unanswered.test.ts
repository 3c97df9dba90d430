import { describe, expect, it } from 'vitest';
import { createRecorderProtocol, Recorder } from '../../../../test/verification/simulation/participants/recorder.ts';
import { crash, disk, partition, pause } from '../faults/index.ts';
import type { ParticipantTypes } from '../participants/index.ts';
import { type ClientOperation, directWorkload } from '../workloads/index.ts';
import { type Scenario, scenario } from './scenario.ts';

const readWorkload = directWorkload('reads', 'none', () => ({ f: 'time', key: 'x', value: null }));

/** Returns a scenario whose members ignore operations whenever `shouldDrop` returns true. */
function createDroppingScenario(shouldDrop: (member: number, nowUs: number) => boolean): Scenario<ParticipantTypes> {
  const replicas = createRecorderProtocol(5, {
    create: (self) => {
      const recorder = new Recorder(self);
      const handleOperation = recorder.onOperation.bind(recorder);
      return Object.assign(recorder, {
        onOperation: (id: number, operation: ClientOperation) => {
          if (!shouldDrop(self.member, self.nowUs())) handleOperation(id, operation);
        },
      });
    },
  });
  return scenario({ replicas })
    .workload(readWorkload)
    .always({ name: 'Anything', holds: () => true });
}

describe('an operation that nobody answers', () => {
  it('violates Liveness in a fault-free run; the message names the member and the operation', () => {
    const [firstViolation] = createDroppingScenario((member) => member === 4).run({ seeds: 5 }).violations;
    expect(firstViolation?.rule).toBe('Liveness');
    expect(firstViolation?.sentence).toContain(
      'member 4 never answered the operation "time x". Answer every operation',
    );
  });

  it('is also detected in a scenario with faults', () => {
    const { violations } = createDroppingScenario((member) => member === 4)
      .faults(crash(), partition())
      .run({ seeds: 10 });
    expect(violations[0]?.sentence).toContain('member 4 never answered');
  });

  it('is named in the violation if no operation succeeds', () => {
    const { violation } = createDroppingScenario(() => true).record(1);
    expect(violation?.sentence).toMatch(/^no operation succeeded within .*: member \d never answered/);
  });

  it('is distinguished from a rejection, for which the violation quotes the last response', () => {
    const replicas = createRecorderProtocol(3, {
      create: (self) => Object.assign(new Recorder(self), { onOperation: (id: number) => self.fail(id, 'no leader') }),
    });
    const { violation } = scenario({ replicas }).workload(readWorkload).record(1);
    expect(violation?.sentence).toMatch(/^no operation succeeded within .*: the last answer was "no leader"$/);
  });

  it('is tolerated while members recover, and after a member has lost its disk', () => {
    // The fault phase ends after 4 s. Member 4 needs another half second to recover.
    const recoveringScenario = createDroppingScenario((member, nowUs) => member === 4 && nowUs < 4_500_000);
    expect(recoveringScenario.faults(pause()).run({ seeds: 10 }).violations).toEqual([]);
    const lostDiskScenario = createDroppingScenario((member) => member === 4).faults(disk.lost());
    const reports = [1, 2, 3].map((seed) => lostDiskScenario.record(seed));
    expect(reports.every(({ faults }) => faults.wipe !== undefined)).toBe(true);
    expect(reports.map(({ violation }) => violation)).toEqual([null, null, null]);
  });
});
