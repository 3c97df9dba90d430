/**
 * All faults, as plain records that traces can store. Each kind of fault is one entry in `FAULTS`. The TypeScript type,
 * the script parser and the description are derived from that entry.
 *
 * A fault that does not apply is a no-op, such as crashing a member that is already down. This keeps a trace playable
 * after shrinking has removed other faults.
 */
import { checkArgument, objectWith, oneOf } from '../../../base/argument-checks.ts';
import type { DiskOperation } from '../../../world/world.ts';
import type { FaultKind } from '../../checkers/drawing/history-drawing.ts';
import type { Control, ProtocolTypes } from '../protocol.ts';
import type { Simulation } from '../simulation.ts';
import { type NetworkConditions, NORMAL_NETWORK } from '../world/network.ts';
import { UNSEEN_POINT } from './named-crash-points.ts';

/**
 * How a process ends. With `stop`, everything that it wrote reaches the disk. For `kill` and `power`, see the `crash`
 * fault.
 */
export type ShutdownMode = 'stop' | 'kill' | 'power';
/** The shape of a partition; see `partition`. */
export type PartitionShape = 'split' | 'isolate' | 'one-way' | 'bridge' | 'ring';

/** A field of a fault. */
export interface FaultField<Value = unknown> {
  /** Parses the value from a script. Returns undefined if it is invalid. */
  readonly read: (input: unknown) => Value | undefined;
  /** Describes the expected value, for error messages and docs. */
  readonly text: string;
  /** Scripts may leave out a field that has a default. */
  readonly default?: Value;
  /** Whether the field may be missing. Default: false. */
  readonly isOptional?: boolean;
}

type Fields = Readonly<Record<string, FaultField>>;
type Value<Field> = Field extends FaultField<infer Parsed> ? Parsed : never;
type Optional = { readonly isOptional: true };
type Values<F extends Fields> = {
  readonly [Name in keyof F as F[Name] extends Optional ? never : Name]: Value<F[Name]>;
} & { readonly [Name in keyof F as F[Name] extends Optional ? Name : never]?: Value<F[Name]> };

/** The definition of a kind of fault, apart from its fields. */
interface FaultDefinition<Payload> {
  /** The assumption that the fault tests. */
  readonly strains: string;
  /** `damage` counts against the limit on how many members may have a damaged disk (see budget.ts). */
  readonly costs: 'nothing' | 'damage';
  /** The category under which diagrams show the fault. */
  readonly kind: FaultKind;
  /** The fault type that ends this fault, such as `heal` for a partition. Absent if the fault is instantaneous. */
  readonly until?: string;
  /** The repairs that this fault implies for every member. For example, `resume` means that it ends all pauses. */
  readonly ends?: readonly string[];
  /** Whether the fault is a repair rather than a failure. Default: never. */
  readonly repairs?: (fault: Payload) => boolean;
  /** Applies the fault now. */
  readonly happens: <Types extends ProtocolTypes>(simulation: Simulation<Types>, fault: Payload) => void;
  /** Returns a short description. `subject` names the affected member, for use at the start of the sentence. */
  readonly sentence: (fault: Payload, subject: { readonly name: string; readonly possessive: string }) => string;
}

function defineFault<const F extends Fields>(
  fields: F,
  definition: FaultDefinition<Values<F>>,
): FaultDefinition<Values<F>> & { readonly fields: F } {
  return { ...definition, fields };
}

function integerField(min: number, max: number, defaultValue?: number): FaultField<number> {
  return {
    read: (input) =>
      Number.isSafeInteger(input) && (input as number) >= min && (input as number) <= max
        ? (input as number)
        : undefined,
    text: `an integer from ${min} to ${max}`,
    ...(defaultValue === undefined ? {} : { default: defaultValue }),
  };
}

const booleanField: FaultField<boolean> = {
  read: (input) => (typeof input === 'boolean' ? input : undefined),
  text: 'true or false',
};

function stringField<Name extends string>(text: string, defaultValue?: Name): FaultField<Name> {
  const read = (input: unknown): Name | undefined => (typeof input === 'string' ? (input as Name) : undefined);
  return { read, text, ...(defaultValue === undefined ? {} : { default: defaultValue }) };
}

const MAX_MEMBER_ID = 1_000;
const MAX_DURATION_MS = 30 * 24 * 3_600_000;

const member = integerField(1, MAX_MEMBER_ID);
const members: FaultField<readonly number[]> = {
  read: (input) => (Array.isArray(input) && input.every((id) => member.read(id) !== undefined) ? input : undefined),
  text: 'a list of members, such as [1, 2]',
};
const file = stringField<string>('the name of a file');
const offset = integerField(0, Number.MAX_SAFE_INTEGER);
const SHUTDOWN_PHRASES: Readonly<Record<ShutdownMode, string>> = {
  stop: 'stop',
  kill: 'are killed',
  power: 'lose power',
};
const shutdownModeField: FaultField<ShutdownMode> = {
  read: (input) =>
    typeof input === 'string' && Object.hasOwn(SHUTDOWN_PHRASES, input) ? (input as ShutdownMode) : undefined,
  text: 'stop, kill or power',
  default: 'stop',
};
/** Each link is cut in one direction. */
const links: FaultField<readonly (readonly [number, number])[]> = {
  read: (input) => (isLinkList(input) ? input : undefined),
  text: 'the links to cut, each as [from, to], such as [[1, 2], [2, 1]]',
};
const networkConditionsField: FaultField<NetworkConditions> = {
  read: (input) => (typeof input === 'object' && input !== null ? { ...NORMAL_NETWORK, ...input } : undefined),
  text: 'an object such as {"lossPerMillion": 100000}',
};
const command: FaultField<Control> = {
  read: (input) => (typeof input === 'object' && input !== null && 'type' in input ? (input as Control) : undefined),
  text: 'an object such as {"type": "transferLeadership", "to": 2}',
};

function isLinkList(input: unknown): input is readonly (readonly [number, number])[] {
  const isLink = (link: unknown): boolean =>
    Array.isArray(link) &&
    link.length === 2 &&
    link.every((endpoint) => member.read(endpoint) !== undefined) &&
    link[0] !== link[1];
  return Array.isArray(input) && input.length > 0 && input.every(isLink);
}

/** The definition of each kind of fault. */
export const FAULTS = {
  /** Cuts the given links. Links that are already cut stay cut. `shape` is only a label. */
  partition: defineFault(
    { shape: stringField<PartitionShape>('a label for the shape', 'one-way'), links },
    {
      strains: 'that members can reach one another',
      costs: 'nothing',
      kind: 'partitioned',
      until: 'heal',
      happens: (simulation, fault) => fault.links.forEach(([from, to]) => simulation.blockOneWay(from, to)),
      sentence: (fault) => `${fault.shape} partition: ${describeLinks(fault.links)}`,
    },
  ),
  /**
   * Repairs every link. With `all`, which is used at the end of the fault phase, it also resets network conditions,
   * disks and clocks.
   */
  heal: defineFault(
    { all: { ...booleanField, isOptional: true } },
    {
      strains: 'nothing: it ends partitions',
      costs: 'nothing',
      kind: 'partitioned',
      repairs: () => true,
      happens: (simulation, { all }) => (all === true ? simulation.repair() : simulation.heal()),
      sentence: () => 'every link works again',
    },
  ),
  /** Sets the network conditions, such as latency, loss and bandwidth. */
  weather: defineFault(
    { weather: networkConditionsField },
    {
      strains: 'that frames arrive promptly, exactly once, in order and intact',
      costs: 'nothing',
      kind: 'network',
      until: 'weather',
      repairs: (fault) => describeConditions(fault.weather) === describeConditions(NORMAL_NETWORK),
      happens: (simulation, fault) => simulation.setNetworkConditions(fault.weather),
      sentence: (fault) => describeConditions(fault.weather),
    },
  ),
  /**
   * With `power`, the whole machine goes down: unsynced bytes may be lost or torn, and connections go silent. Otherwise
   * only the process dies, as with `kill -9`, and the kernel closes a Node program's connections.
   */
  crash: defineFault(
    { member, power: { ...booleanField, default: false } },
    {
      strains: 'that a process keeps running, and that its writes have reached the disk',
      costs: 'nothing',
      kind: 'down',
      until: 'restart',
      happens: (simulation, fault) => simulation.crash(fault.member, fault.power),
      sentence: (fault, subject) => (fault.power ? `${subject.name} loses power` : `${subject.name} is killed`),
    },
  ),
  /**
   * Arms a `crash` inside a synchronous SQLite call. Each write, sync and delete counts as one step, and so does the
   * return from the call. The member crashes just before step number `step` of the next simulator event that gets that
   * far. The count restarts with each event, so the crash still hits the same statement after shrinking has removed
   * other operations.
   */
  crashInCall: defineFault(
    { member, step: integerField(1, 1_000_000), power: { ...booleanField, default: false } },
    {
      strains: 'that a call runs to completion',
      costs: 'nothing',
      kind: 'other',
      happens: (simulation, fault) => simulation.member(fault.member).world.files.interruptAt(fault.step, fault.power),
      sentence: ({ step, power }, subject) =>
        `${subject.name} will ${power ? 'lose power' : 'be killed'} before step ${step} of the SQLite calls in one event`,
    },
  ),
  /**
   * Arms a `crash` of the next of `members` that passes the named crash point. With a name instead of a count or a
   * member, the crash still hits the same step after shrinking has removed other jobs.
   */
  crashAtPoint: defineFault(
    {
      members,
      point: stringField<string>('the name of a crash point', UNSEEN_POINT),
      power: { ...booleanField, default: false },
    },
    {
      strains: 'that work which is done is also recorded',
      costs: 'nothing',
      kind: 'other',
      happens: (simulation, fault) => simulation.namedCrashPoints.arm(fault.point, fault),
      sentence: ({ point, power }) =>
        `a member will ${power ? 'lose power' : 'be killed'} after ${point === UNSEEN_POINT ? 'new work' : point}`,
    },
  ),
  restart: defineFault(
    { member },
    {
      strains: 'nothing: it ends a crash',
      costs: 'nothing',
      kind: 'down',
      repairs: () => true,
      happens: (simulation, fault) => simulation.restart(fault.member),
      sentence: (_, subject) => `${subject.name} starts again`,
    },
  ),
  /**
   * The member gets SIGTERM, and SIGKILL if it still runs after `graceMs`. Then it restarts by itself. A protocol
   * without `stopsGracefully` exits immediately and keeps everything that it has written.
   */
  terminate: defineFault(
    { member, graceMs: integerField(0, MAX_DURATION_MS, 10_000) },
    {
      strains: 'that a process which is asked to stop finishes its work first',
      costs: 'nothing',
      kind: 'other',
      happens: (simulation, fault) => simulation.terminate(fault.member, fault.graceMs),
      sentence: (fault, subject) =>
        `${subject.name} gets SIGTERM, and has ${fault.graceMs} ms to stop before its next start`,
    },
  ),
  /** All members exit simultaneously and restart. They stop gracefully, are killed, or lose power. */
  restartAll: defineFault(
    { how: shutdownModeField },
    {
      strains: 'that some running member knows what was committed',
      costs: 'nothing',
      kind: 'other',
      ends: ['restart', 'resume'],
      happens: (simulation, fault) => simulation.restartAll(fault.how),
      sentence: (fault) => `all members ${SHUTDOWN_PHRASES[fault.how]} and start again`,
    },
  ),
  /**
   * A member joins with an empty disk. In a simulation, this fault must be applied three times: first to reserve a
   * member ID, then to let the new process claim that ID, and finally to make the member a voter.
   */
  join: defineFault(
    {},
    {
      strains: 'that every member has the data',
      costs: 'nothing',
      kind: 'other',
      happens: (simulation) => {
        const leader = simulation.ids.find((id) => simulation.member(id).status()?.leads === true);
        if (leader !== undefined) simulation.control(leader, { type: 'changeMembership', step: 'join' });
      },
      sentence: () => 'a member joins',
    },
  ),
  /** The member dies and loses its disk. `restart` starts it with an empty one. */
  wipe: defineFault(
    { member },
    {
      strains: 'that a member keeps its disk',
      costs: 'damage',
      kind: 'disk',
      happens: (simulation, fault) => {
        simulation.markDamaged(fault.member);
        simulation.wipe(fault.member);
      },
      sentence: (_, subject) => `${subject.name} loses its disk`,
    },
  ),
  pause: defineFault(
    { member },
    {
      strains: 'that a live process makes progress',
      costs: 'nothing',
      kind: 'paused',
      until: 'resume',
      happens: (simulation, fault) => simulation.pause(fault.member),
      sentence: (_, subject) => `${subject.name} is paused`,
    },
  ),
  resume: defineFault(
    { member },
    {
      strains: 'nothing: it ends a pause',
      costs: 'nothing',
      kind: 'paused',
      repairs: () => true,
      happens: (simulation, fault) => simulation.resume(fault.member),
      sentence: (_, subject) => `${subject.name} resumes`,
    },
  ),
  clock: defineFault(
    {
      member,
      driftPpm: integerField(-100_000, 100_000, 0),
      stepMs: integerField(-MAX_DURATION_MS, MAX_DURATION_MS, 0),
    },
    {
      strains: 'that clocks run at the same rate and agree on the time',
      costs: 'nothing',
      kind: 'clock',
      until: 'clock',
      happens: (simulation, fault) => {
        const { world } = simulation.member(fault.member);
        world.setDrift(fault.driftPpm);
        world.time.step(fault.stepMs);
      },
      sentence: ({ driftPpm, stepMs }, subject) =>
        `${subject.possessive} clock drifts by ${driftPpm} ppm and jumps by ${stepMs} ms`,
    },
  ),
  // It is safe for a member with a damaged disk to stop (rule R24 in zoo/README.md). The disk faults therefore call
  // `markDamaged`, so that such a stop is not reported as a violation.
  diskError: defineFault(
    {
      member,
      operation: stringField<DiskOperation['type']>('append, sync, read or another disk operation'),
      code: stringField<string>('a code such as EIO'),
    },
    {
      strains: 'that disk operations succeed',
      costs: 'damage',
      kind: 'disk',
      happens: (simulation, fault) => {
        simulation.markDamaged(fault.member);
        simulation.member(fault.member).world.files.failNext(fault.operation, fault.code);
      },
      sentence: (fault, subject) => `${subject.possessive} next ${fault.operation} fails with ${fault.code}`,
    },
  ),
  diskFull: defineFault(
    { member, full: { ...booleanField, default: true } },
    {
      strains: 'that the disk has free space',
      costs: 'damage',
      kind: 'disk',
      until: 'diskFull',
      repairs: (fault) => !fault.full,
      happens: (simulation, fault) => {
        if (fault.full) simulation.markDamaged(fault.member);
        simulation.member(fault.member).world.files.setFull(fault.full);
      },
      sentence: (fault, subject) => `${subject.possessive} disk ${fault.full ? 'is full' : 'has room again'}`,
    },
  ),
  diskSlow: defineFault(
    { member, times: integerField(1, 10_000) },
    {
      strains: 'that a disk responds promptly',
      costs: 'nothing',
      kind: 'disk',
      until: 'diskSlow',
      repairs: (fault) => fault.times === 1,
      happens: (simulation, fault) => simulation.member(fault.member).world.setDiskSlowness(fault.times),
      sentence: (fault, subject) => `${subject.possessive} disk is ${fault.times} times as slow`,
    },
  ),
  /** Operations on the files whose names begin with `prefix` do not complete until the stall ends. */
  diskStall: defineFault(
    { member, stalled: { ...booleanField, default: true }, prefix: stringField<string>('a file name prefix', '') },
    {
      strains: 'that a disk responds at all',
      costs: 'nothing',
      kind: 'disk',
      until: 'diskStall',
      repairs: (fault) => !fault.stalled,
      happens: (simulation, { member: id, stalled, prefix }) =>
        simulation.member(id).world.setDiskStall(stalled ? prefix : null),
      sentence: ({ stalled, prefix }, subject) =>
        `${subject.possessive} disk ${stalled ? `hangs${prefix === '' ? '' : ` on ${prefix}*`}` : 'answers again'}`,
    },
  ),
  /**
   * A bit flips in a record of a running member's store. `pick` selects the record and the bit. The member must repair
   * the store rather than stop.
   */
  storeRot: defineFault(
    { member, pick: integerField(0, 2 ** 32 - 1, 0) },
    {
      strains: 'that a store returns what was written to it',
      costs: 'damage',
      kind: 'disk',
      happens: (simulation, fault) => simulation.control(fault.member, { type: 'storeRot', pick: fault.pick }),
      sentence: (fault) => `a bit of member ${fault.member}'s store rots`,
    },
  ),
  /** Bit rot: flips a bit of a file that was already synced. */
  rot: defineFault(
    { member, file, offset, bit: integerField(0, 7) },
    {
      strains: 'that what was synced can be read back',
      costs: 'damage',
      kind: 'disk',
      happens: (simulation, fault) => {
        simulation.markDamaged(fault.member);
        const { files } = simulation.member(fault.member).world;
        if ((files.durableSizes().get(fault.file) ?? 0) > fault.offset)
          files.corrupt(fault.file, fault.offset, fault.bit);
      },
      sentence: (fault) => `a bit of member ${fault.member}'s ${fault.file} rots at byte ${fault.offset}`,
    },
  ),
  /** A misdirected write: the next write to `file` lands at `offset` instead of its intended position. */
  misdirect: defineFault(
    { member, file, offset },
    {
      strains: 'that a write lands where it was sent',
      costs: 'damage',
      kind: 'disk',
      happens: (simulation, fault) => {
        simulation.markDamaged(fault.member);
        simulation.member(fault.member).world.files.misdirectNext(fault.file, fault.offset);
      },
      sentence: (fault, subject) => `${subject.possessive} next write to ${fault.file} lands at byte ${fault.offset}`,
    },
  ),
  /**
   * Removes the last bytes of a file, although they were synced. With `zeroFill`, the file keeps its size, and those
   * bytes read as zeros. Has no effect unless the member is down.
   */
  truncate: defineFault(
    { member, file, bytes: integerField(0, Number.MAX_SAFE_INTEGER), zeroFill: { ...booleanField, isOptional: true } },
    {
      strains: 'that what was synced is still there at the next start',
      costs: 'damage',
      kind: 'disk',
      happens: (simulation, fault) => simulation.truncate(fault.member, fault.file, fault.bytes, fault.zeroFill),
      sentence: (fault, subject) =>
        `${subject.possessive} ${fault.file} loses its last ${fault.bytes} bytes, which were synced`,
    },
  ),
  /** An operator's command. It is not a failure, but is scheduled like one. */
  control: defineFault(
    { member, command },
    {
      strains: 'nothing: it is an operator command',
      costs: 'nothing',
      kind: 'other',
      happens: (simulation, fault) => simulation.control(fault.member, fault.command),
      sentence: (fault, subject) => `${subject.name} receives a command: ${describeCommand(fault.command)}`,
    },
  ),
};

/** The name of a kind of fault. */
export type FaultType = keyof typeof FAULTS;

/** A failure, a repair or an operator's command. */
export type Fault = {
  readonly [Type in FaultType]: { readonly type: Type } & Values<(typeof FAULTS)[Type]['fields']>;
}[FaultType];

/** Returns the definition of a fault's kind. */
function getDefinition(fault: Fault): FaultDefinition<Fault> {
  if (!Object.hasOwn(FAULTS, fault?.type)) {
    const usage = "applyFault(simulation, { type: 'crash', member: 1, power: true })";
    checkArgument(oneOf(...Object.keys(FAULTS)), fault?.type, 'fault.type', usage);
  }
  return FAULTS[fault.type] as FaultDefinition<never> as FaultDefinition<Fault>;
}

/** Applies a fault now. */
export function applyFault<Types extends ProtocolTypes>(simulation: Simulation<Types>, fault: Fault): void {
  checkArgument(
    objectWith('a Simulation', 'network', 'crash'),
    simulation,
    'simulation',
    "applyFault(simulation, { type: 'heal' })",
  );
  getDefinition(fault).happens(simulation, fault);
}

/** Returns a short description of a fault. */
export function describeFault(fault: Fault): string {
  const name = 'member' in fault ? `member ${fault.member}` : '';
  return getDefinition(fault).sentence(fault, { name, possessive: `${name}'s` });
}

/** Describes a fault for a diagram. The member's name is omitted, because the diagram's column already shows it. */
export function labelFault(fault: Fault): string {
  return getDefinition(fault).sentence(fault, { name: '', possessive: '' }).trimStart();
}

/** Returns the members that a fault affects. Empty if it concerns the whole cluster. */
export function getAffectedMembers(fault: Fault): readonly number[] {
  if ('member' in fault) return [fault.member];
  return 'links' in fault ? [...new Set(fault.links.flat())] : [];
}

/** Whether a fault is a repair rather than a failure. */
export function isRepair(fault: Fault): boolean {
  return getDefinition(fault).repairs?.(fault) === true;
}

/** `{"type":"transferLeadership","to":2}` becomes `transfer leadership, to 2`. */
function describeCommand({ type, ...fields }: Control): string {
  const words = type.replace(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`);
  const fieldPhrases = Object.entries(fields).map(([name, value]) => `${name} ${value}`);
  return [words, ...fieldPhrases].join(', ');
}

function describeLinks(links: readonly (readonly [number, number])[]): string {
  const targetsBySource = new Map<number, number[]>();
  for (const [source, target] of links) targetsBySource.set(source, [...(targetsBySource.get(source) ?? []), target]);
  return [...targetsBySource].map(([source, targets]) => `${source} ⊘ ${targets.join(',')}`).join('; ');
}

function describeConditions(conditions: NetworkConditions): string {
  const parts: string[] = [];
  const addPercentage = (perMillion: number, effect: string) => {
    if (perMillion > 0) parts.push(`${Math.round(perMillion / 1_000) / 10} % of frames ${effect}`);
  };
  addPercentage(conditions.lossPerMillion, 'are lost');
  addPercentage(conditions.duplicatePerMillion, 'arrive twice');
  addPercentage(conditions.corruptPerMillion, 'are damaged');
  addPercentage(conditions.spikePerMillion, `come ${Math.round(conditions.spikeUs / 1_000)} ms late`);
  if (JSON.stringify(conditions.latency) !== JSON.stringify(NORMAL_NETWORK.latency)) parts.push('frames are slow');
  const links = conditions.narrowMember === undefined ? 'links' : `the links of member ${conditions.narrowMember}`;
  if (conditions.bytesPerSecond > 0) parts.push(`${links} carry ${conditions.bytesPerSecond} bytes a second`);
  return parts.length === 0 ? 'the network is back to normal' : parts.join(', ');
}
