/** Draws faults from a seed, with the fault sources of the simulator. */
import {
  blackout,
  clock,
  crash,
  disk,
  FAULTS,
  type Fault,
  isRepair,
  type Message,
  network,
  newcomer,
  type Participant,
  participants,
  partition,
  pause,
  restartAll,
  scenario,
} from '@polder/core/simulation';
import { endsFor } from '../simulate/fault-spans.ts';
import { obstacleToDamage } from './damage.ts';
import { brokenIn, type FaultScript, repairs, type TimedFault } from './fault-script.ts';
import { Concern, SeededStream } from './seeded-stream.ts';
import { CUTS, type ProcessFault } from './workload/process-faults.ts';

/** The average time from one fault to the next. Members need about two seconds to elect a leader. */
const EVERY_US = 1_000_000;
/** With a workload, whose processes have faults too and need a cluster that serves to be hurt by them. */
const WORKLOAD_EVERY_US = 8_000_000;
/** With a workload, no fault follows a repair of everything for this long, so that its check can judge liveness. */
const WORKLOAD_CALM_US = 30_000_000;
/** The longest time between two faults of a process, and the longest fault. */
const PROCESS_CALM_US = 20_000_000;
const PROCESS_FAULT_US = 8_000_000;
/** Half of the drift that the client's leases allow for. */
const PROCESS_DRIFT_PPM = 50_000;
/** A job that a fast clock has delayed keeps the end of the run waiting for this long. */
const PROCESS_JUMP_MS = 30_000;
/** After so many faults, everything is repaired, so that clients get some work done. */
const FAULTS_AT_A_TIME = 10;
/** Early, so that most of the other faults hit the member's repair. */
const FAULTS_BEFORE_DAMAGE = 2;
/** The largest drift that leases allow for. */
const DRIFT_PPM = 500;
const JUMP_MS = 3_600_000;
/** How much time is drawn at first. Most seeds have enough faults in it. */
const DRAWN_US = 600_000_000;

/** Takes no part in anything: only the faults of its run are wanted. */
class Bystander implements Participant<Message> {
  state = {};
  onStart(): void {}
  onMessage(): void {}
  onOperation(): void {}
}

/** A number of faults, or a time that they fill. */
export type Amount = { readonly faults: number } | { readonly forMs: number };

type MemberFault = TimedFault & { readonly fault: Fault };

/** Returns faults, and the repairs between them. `processes`: how many the workload has. */
export function drawFaults(seed: number, members: number, amount: Amount, processes = 0): FaultScript {
  const everyUs = processes === 0 ? EVERY_US : WORKLOAD_EVERY_US;
  const count = 'faults' in amount ? amount.faults : Math.ceil((amount.forMs * 1_000) / everyUs);
  let drawn: MemberFault[] = [];
  for (let faultPhaseUs = DRAWN_US; brokenIn({ faults: drawn }) < count; faultPhaseUs *= 2) {
    drawn = withPauses(faultsOf(seed, members, faultPhaseUs), count, damageOf(seed, members));
  }
  // Some seeds draw faults five times as often as others.
  const stretch = (count * everyUs) / (drawn.at(-1)?.atUs ?? 1);
  const merged = [
    ...drawn.map(({ atUs, fault }) => ({ atUs: Math.round(atUs * stretch), fault })),
    ...processFaultsOf(seed, members, processes, count * everyUs),
  ].sort((a, b) => a.atUs - b.atUs);
  const faults = processes === 0 ? merged : withCalmPeriods(merged);
  let broken = 0;
  const last =
    'faults' in amount ? faults.findIndex(({ fault }) => !repairs(fault) && ++broken === count) : faults.length;
  return { members, faults: faults.slice(0, last + 1), stretch: 1 };
}

function withCalmPeriods(faults: readonly TimedFault[]): TimedFault[] {
  let delayUs = 0;
  return faults.map(({ atUs, fault }) => {
    const delayed = { atUs: atUs + delayUs, fault };
    if (fault.type === 'heal' && fault.all === true) delayUs += WORKLOAD_CALM_US;
    return delayed;
  });
}

/** Each process has one fault at a time, whatever happens to the others. */
function processFaultsOf(seed: number, members: number, processes: number, untilUs: number): TimedFault[] {
  const random = new SeededStream(seed, Concern.processes);
  const within = (most: number): number => random.below(2 * most + 1) - most;
  const ids = Array.from({ length: members }, (_, i) => i + 1);
  const faults: TimedFault[] = [];
  for (let process = 1; process <= processes; process++) {
    for (let atUs = random.below(PROCESS_CALM_US); atUs < untilUs; atUs += random.below(PROCESS_CALM_US)) {
      const [how, some] = [random.pick(CUTS), random.shuffled(ids).slice(random.below(members))];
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
          { type: 'cutOff', process, how, members: some },
          { type: 'reconnect', process },
        ],
        [
          { type: 'shiftClock', process, driftPpm: within(PROCESS_DRIFT_PPM), aheadMs: within(PROCESS_JUMP_MS) },
          { type: 'shiftClock', process, driftPpm: 0, aheadMs: 0 },
        ],
      ]);
      faults.push({ atUs, fault });
      atUs += random.below(PROCESS_FAULT_US);
      faults.push({ atUs, fault: repair });
    }
  }
  return faults;
}

function faultsOf(seed: number, members: number, faultPhaseUs: number): MemberFault[] {
  const { trace } = scenario({
    name: 'chaos',
    replicas: participants({ name: 'bystanders', members, messages: [], create: () => new Bystander() }),
    faultPhaseUs,
    paceUs: EVERY_US,
  })
    .faults(
      ...(members > 1 ? [partition(), network.lossy(), newcomer()] : []),
      crash({ aimed: false }),
      blackout(),
      restartAll(),
      pause(),
      disk.slow(),
      disk.full(),
      disk.stall(),
      clock.drift(DRIFT_PPM),
      clock.jump(JUMP_MS),
    )
    .record(seed);
  return (trace?.script ?? []).flatMap((step) => (step.do === 'fault' ? [{ atUs: step.atUs, fault: step.fault }] : []));
}

/** Returns a function that draws damage to one member's files: rot in its store, or the loss of its directory. */
function damageOf(seed: number, members: number): () => Fault[] {
  const random = new SeededStream(seed, Concern.damage);
  return () => {
    const member = 1 + random.below(members);
    if (obstacleToDamage(member, members, null) !== null) return [];
    if (random.below(2) === 0) return [{ type: 'storeRot', member, pick: random.below(2 ** 30) }];
    return [
      { type: 'wipe', member },
      { type: 'restart', member },
    ];
  };
}

/**
 * Keeps the first `count` faults that change something, and adds the repairs after every few of them. One member is
 * damaged between two such repairs.
 */
function withPauses(drawn: readonly MemberFault[], count: number, damage: () => Fault[]): MemberFault[] {
  const kept: MemberFault[] = [];
  const stopped = new Map<number, string>();
  let broken = 0;
  const queue = drawn.toReversed();
  for (let next = queue.pop(); next !== undefined; next = queue.pop()) {
    const { atUs, fault } = next;
    // Each one is another process until the end.
    const isOneTooMany = fault.type === 'join' && kept.some((earlier) => earlier.fault.type === 'join');
    if (isOneTooMany || !changesSomething(fault, stopped)) continue;
    kept.push({ atUs, fault });
    if (isRepair(fault)) continue;
    broken++;
    if (broken === count) break;
    if (broken % FAULTS_AT_A_TIME === FAULTS_BEFORE_DAMAGE)
      queue.push(
        ...damage()
          .map((each) => ({ atUs, fault: each }))
          .reverse(),
      );
    if (broken % FAULTS_AT_A_TIME > 0) continue;
    const ends: Fault[] = [
      ...STARTS.flatMap((type) =>
        [...stopped].flatMap(([member, end]) => (end === type ? [{ type, member } as Fault] : [])),
      ),
      { type: 'heal', all: true },
    ];
    kept.push(...ends.map((repair) => ({ atUs, fault: repair })));
    stopped.clear();
  }
  return kept;
}

/** What ends the state of a member that does not run. */
const STARTS: readonly string[] = ['resume', 'restart'];

/** Also keeps track of the members that do not run, with what would end that. */
function changesSomething(fault: Fault, stopped: Map<number, string>): boolean {
  const { until = fault.type } = FAULTS[fault.type];
  if (!('member' in fault)) {
    for (const [member, end] of stopped) if (endsFor(fault, end, [member])) stopped.delete(member);
    return fault.type !== 'partition' || fault.links.length > 0;
  }
  if (fault.type === 'wipe') stopped.set(fault.member, 'restart');
  const end = stopped.get(fault.member);
  if (STARTS.includes(fault.type)) return end === fault.type && stopped.delete(fault.member);
  if (!STARTS.includes(until)) return true;
  // A member that is down cannot be paused.
  if (end === until || end === 'restart') return false;
  stopped.set(fault.member, until);
  return true;
}
