/** Generates random faults from a seed, with the simulator's fault sources. */
import {
  blackout,
  clock,
  crash,
  disk,
  FAULTS,
  type Fault,
  memberJoin,
  network,
  type Participant,
  participants,
  partition,
  pause,
  restartAll,
  scenario,
} from '@polder/core/simulation';
import { isRepair, type Message } from '@polder/core/simulation/internal';
import { endsSpan } from '../simulate/fault-spans.ts';
import { findDamageBlocker } from './damage.ts';
import { countFaults, type FaultScript, isRepairStep, type TimedFault } from './fault-script.ts';
import { SeededStream, StreamPurpose } from './seeded-stream.ts';
import { CUT_MODES, type ProcessFault } from './workload/process-faults.ts';

/** The average time from one fault to the next. Members need about two seconds to elect a leader. */
const FAULT_INTERVAL_US = 1_000_000;
/**
 * The average time between member faults if there is a workload. It exceeds `FAULT_INTERVAL_US` to keep the cluster
 * available more often: faults in the workload's processes only matter while the cluster is available.
 */
const WORKLOAD_FAULT_INTERVAL_US = 8_000_000;
/** Length of the fault-free period after each full repair. A workload's check can verify liveness in this period. */
const WORKLOAD_FAULT_FREE_US = 30_000_000;
/** The maximum gap between two faults of a workload process, and the maximum duration of such a fault. */
const MAX_PROCESS_FAULT_GAP_US = 20_000_000;
const MAX_PROCESS_FAULT_US = 8_000_000;
/** The largest clock drift of a workload process: half of what the client's leases tolerate. */
const PROCESS_DRIFT_PPM = 50_000;
/**
 * The largest clock jump of a process. It is kept small: a job scheduled while the clock is ahead can delay the end of
 * the run by the size of the jump.
 */
const MAX_PROCESS_CLOCK_JUMP_MS = 30_000;
/** Faults come in rounds of this size. Each round ends with a full repair, so that clients make progress. */
const FAULTS_PER_ROUND = 10;
/** Data is damaged early in each round, so that most of the other faults occur while the member repairs itself. */
const FAULTS_BEFORE_DAMAGE = 2;
/** The largest clock drift that the members' leases tolerate. */
const MEMBER_DRIFT_PPM = 500;
const MAX_MEMBER_CLOCK_JUMP_MS = 3_600_000;
/**
 * The initial length of the simulation that generates the faults. The length is doubled until there are enough faults.
 */
const INITIAL_FAULT_PHASE_US = 600_000_000;

/** A participant that does nothing: the simulation runs only to produce a fault schedule. */
class IdleParticipant implements Participant<Message> {
  state = {};
  onStart(): void {}
  onMessage(): void {}
  onOperation(): void {}
}

/** A number of faults, or a duration to fill with faults. */
export type FaultBudget = { readonly faults: number } | { readonly forMs: number };

type MemberFault = TimedFault & { readonly fault: Fault };

/** Returns faults and the repairs between them. `processes` is the number of workload processes. */
export function generateFaults(seed: number, members: number, budget: FaultBudget, processes = 0): FaultScript {
  const intervalUs = processes === 0 ? FAULT_INTERVAL_US : WORKLOAD_FAULT_INTERVAL_US;
  const count = 'faults' in budget ? budget.faults : Math.ceil((budget.forMs * 1_000) / intervalUs);
  let rawFaults: MemberFault[] = [];
  for (let faultPhaseUs = INITIAL_FAULT_PHASE_US; countFaults({ faults: rawFaults }) < count; faultPhaseUs *= 2) {
    rawFaults = insertRepairs(
      generateMemberFaults(seed, members, faultPhaseUs),
      count,
      newDamageGenerator(seed, members),
    );
  }
  // Rescales the times, because some seeds generate faults five times as often as others.
  const timeScale = (count * intervalUs) / (rawFaults.at(-1)?.atUs ?? 1);
  const allFaults = [
    ...rawFaults.map(({ atUs, fault }) => ({ atUs: Math.round(atUs * timeScale), fault })),
    ...generateProcessFaults(seed, members, processes, count * intervalUs),
  ].sort((a, b) => a.atUs - b.atUs);
  const faults = processes === 0 ? allFaults : insertFaultFreePeriods(allFaults);
  let faultCount = 0;
  const lastIndex =
    'faults' in budget
      ? faults.findIndex(({ fault }) => !isRepairStep(fault) && ++faultCount === count)
      : faults.length;
  return { members, faults: faults.slice(0, lastIndex + 1), slowdown: 1 };
}

function insertFaultFreePeriods(faults: readonly TimedFault[]): TimedFault[] {
  let delayUs = 0;
  return faults.map(({ atUs, fault }) => {
    const delayedFault = { atUs: atUs + delayUs, fault };
    if (fault.type === 'heal' && fault.all === true) delayUs += WORKLOAD_FAULT_FREE_US;
    return delayedFault;
  });
}

/** Each process has at most one fault at a time, independently of the other processes. */
function generateProcessFaults(seed: number, members: number, processes: number, untilUs: number): TimedFault[] {
  const random = new SeededStream(seed, StreamPurpose.processes);
  const randomOffset = (max: number): number => random.nextInt(2 * max + 1) - max;
  const ids = Array.from({ length: members }, (_, i) => i + 1);
  const faults: TimedFault[] = [];
  for (let process = 1; process <= processes; process++) {
    for (
      let atUs = random.nextInt(MAX_PROCESS_FAULT_GAP_US);
      atUs < untilUs;
      atUs += random.nextInt(MAX_PROCESS_FAULT_GAP_US)
    ) {
      const [how, subset] = [random.pick(CUT_MODES), random.shuffle(ids).slice(random.nextInt(members))];
      const [fault, repair] = random.pick<readonly [ProcessFault, ProcessFault]>([
        [
          { type: 'killProcess', process },
          { type: 'startProcess', process },
        ],
        [
          { type: 'pauseProcess', process },
          { type: 'resumeProcess', process },
        ],
        [
          { type: 'cutOff', process, how },
          { type: 'reconnect', process },
        ],
        [
          { type: 'cutOff', process, how, members: subset },
          { type: 'reconnect', process },
        ],
        [
          {
            type: 'shiftClock',
            process,
            driftPpm: randomOffset(PROCESS_DRIFT_PPM),
            aheadMs: randomOffset(MAX_PROCESS_CLOCK_JUMP_MS),
          },
          { type: 'shiftClock', process, driftPpm: 0, aheadMs: 0 },
        ],
      ]);
      faults.push({ atUs, fault });
      atUs += random.nextInt(MAX_PROCESS_FAULT_US);
      faults.push({ atUs, fault: repair });
    }
  }
  return faults;
}

function generateMemberFaults(seed: number, members: number, faultPhaseUs: number): MemberFault[] {
  const { trace } = scenario({
    name: 'chaos',
    replicas: participants({ name: 'bystanders', members, messages: [], create: () => new IdleParticipant() }),
    faultPhaseUs,
    timeScaleUs: FAULT_INTERVAL_US,
  })
    .faults(
      ...(members > 1 ? [partition(), network.lossy(), memberJoin()] : []),
      crash({ targeted: false }),
      blackout(),
      restartAll(),
      pause(),
      disk.slow(),
      disk.full(),
      disk.stall(),
      clock.drift(MEMBER_DRIFT_PPM),
      clock.jump(MAX_MEMBER_CLOCK_JUMP_MS),
    )
    .record(seed);
  return (trace?.script ?? []).flatMap((step) => (step.do === 'fault' ? [{ atUs: step.atUs, fault: step.fault }] : []));
}

/** Returns a generator of damage to one member's files: bit rot in its store, or the loss of its directory. */
function newDamageGenerator(seed: number, members: number): () => Fault[] {
  const random = new SeededStream(seed, StreamPurpose.damage);
  return () => {
    const member = 1 + random.nextInt(members);
    if (findDamageBlocker(member, members, null) !== null) return [];
    if (random.nextInt(2) === 0) return [{ type: 'storeRot', member, pick: random.nextInt(2 ** 30) }];
    return [
      { type: 'wipe', member },
      { type: 'restart', member },
    ];
  };
}

/**
 * Keeps the first `count` faults that have an effect, and inserts a full repair after every `FAULTS_PER_ROUND` faults.
 * One member is damaged in each round.
 */
function insertRepairs(rawFaults: readonly MemberFault[], count: number, generateDamage: () => Fault[]): MemberFault[] {
  const schedule: MemberFault[] = [];
  const haltedMembers = new Map<number, string>();
  let faultCount = 0;
  const queue = rawFaults.toReversed();
  for (let next = queue.pop(); next !== undefined; next = queue.pop()) {
    const { atUs, fault } = next;
    // At most one member joins, because each new member adds an OS process for the rest of the run.
    const isSecondJoin = fault.type === 'join' && schedule.some((earlier) => earlier.fault.type === 'join');
    if (isSecondJoin || !applyToHaltedMembers(fault, haltedMembers)) continue;
    schedule.push({ atUs, fault });
    if (isRepair(fault)) continue;
    faultCount++;
    if (faultCount === count) break;
    if (faultCount % FAULTS_PER_ROUND === FAULTS_BEFORE_DAMAGE)
      queue.push(
        ...generateDamage()
          .map((each) => ({ atUs, fault: each }))
          .reverse(),
      );
    if (faultCount % FAULTS_PER_ROUND > 0) continue;
    const repairs: Fault[] = [
      ...RECOVERY_TYPES.flatMap((type) =>
        [...haltedMembers].flatMap(([member, recovery]) => (recovery === type ? [{ type, member } as Fault] : [])),
      ),
      { type: 'heal', all: true },
    ];
    schedule.push(...repairs.map((repair) => ({ atUs, fault: repair })));
    haltedMembers.clear();
  }
  return schedule;
}

/** The types of the steps that bring a paused or crashed member back. */
const RECOVERY_TYPES: readonly string[] = ['resume', 'restart'];

/**
 * Records the fault in `haltedMembers`, which maps each halted member to the type of recovery that it needs. Returns
 * whether the fault has any effect.
 */
function applyToHaltedMembers(fault: Fault, haltedMembers: Map<number, string>): boolean {
  const { until: repairType = fault.type } = FAULTS[fault.type];
  if (!('member' in fault)) {
    for (const [member, recovery] of haltedMembers)
      if (endsSpan(fault, recovery, [member])) haltedMembers.delete(member);
    return fault.type !== 'partition' || fault.links.length > 0;
  }
  if (fault.type === 'wipe') haltedMembers.set(fault.member, 'restart');
  const recovery = haltedMembers.get(fault.member);
  if (RECOVERY_TYPES.includes(fault.type)) return recovery === fault.type && haltedMembers.delete(fault.member);
  if (!RECOVERY_TYPES.includes(repairType)) return true;
  // A member that is down cannot be paused.
  if (recovery === repairType || recovery === 'restart') return false;
  haltedMembers.set(fault.member, repairType);
  return true;
}
