/**
 * Simulates one register of Polder's real store. Each user action resumes the simulation, which yields a snapshot
 * whenever a replica gets a new version. The snapshot shows what a read at each consistency level would return. These
 * probe reads run in a copy of the simulation, so they have no side effects.
 */

import type { Level, RegisterOutcome, RegistersHost, Tag } from '@polder/core/registers';
import { compareTags } from '@polder/core/registers/internal';
import { type Protocol, type RegistersTypes, registers, Simulation } from '@polder/core/simulation';
import type { Action } from './actions.ts';

/** The result of a read at a replica. */
export interface ReadResult {
  readonly type: 'newest' | 'old' | 'rejected';
  /** The value read, or null if the request was rejected. */
  readonly value: string | null;
  readonly latencyUs: number;
}

export interface StoredVersion {
  readonly value: string;
  /** The write time, measured from the start of the store. With `writer`, it forms the tag that orders versions. */
  readonly writtenMs: number;
  readonly writer: number;
  /** The consistency level at which the version was written. */
  readonly level: Level;
  /** Whether this is the newest version across all replicas. */
  readonly isNewest: boolean;
}

/** A snapshot of all replicas at one point in simulated time. */
export interface RegisterSnapshot {
  /** Time since the last action. */
  readonly elapsedUs: number;
  /** The version of the register that each replica stores. */
  readonly versions: readonly StoredVersion[];
  readonly readResults: Readonly<Record<Level, readonly ReadResult[]>>;
  /** The number of replicas drawn to the left of the network partition, or 0 if there is no partition. */
  readonly leftSideSize: number;
  /** The value of the last write. */
  readonly writeValue: string;
  /** The outcome of the last write. */
  readonly writeStatus: 'none' | 'pending' | 'written' | 'rejected' | 'unknown';
}

type RegisterSimulation = Simulation<RegistersTypes>;

/** The state needed to resume from a checkpoint, including the serialized simulation. */
interface CheckpointState {
  readonly bytes: Uint8Array;
  readonly sessionToken: Uint8Array;
  readonly leftSideSize: number;
  /** The level of each write so far. Values count up from 1, so that of value n is at index n - 1. */
  readonly writeLevels: readonly Level[];
  /** The request ID of the last write. */
  readonly writeRequestId: number;
  readonly writeStatus: RegisterSnapshot['writeStatus'];
}

export const LATENCY = { type: 'uniform', minUs: 10_000, maxUs: 16_000 } as const;
const KEY = 'x';
const TIMEOUT_US = 150_000;
/** The replicas count as settled after this long without a change. It exceeds the anti-entropy interval. */
const QUIET_US = 160_000;
/** How long connected replicas may differ without a change. Only the audit, which is rarer, repairs a weak write. */
const REPAIR_TIMEOUT_US = 2_000_000;
const STARTUP_TIMEOUT_US = 10_000_000;

export class RegisterCluster {
  readonly #simulation: RegisterSimulation;
  readonly #probeSimulation: RegisterSimulation;
  readonly #hosts = new Map<number, RegistersHost>();
  readonly #outcomes = new Map<number, RegisterOutcome>();
  readonly #probeOutcomes = new Map<number, RegisterOutcome>();
  readonly #startedMs: number;
  #state: CheckpointState;
  /** A checkpoint right after each action. */
  readonly #checkpoints: { readonly actionJson: string; readonly state: CheckpointState }[] = [];
  readonly #initialState: CheckpointState;

  constructor(members: number) {
    this.#simulation = createSimulation(members, this.#outcomes, this.#hosts);
    this.#probeSimulation = createSimulation(members, this.#probeOutcomes, new Map());
    this.#simulation.runUntil(
      () => this.#simulation.status().every((status) => status?.ready === true),
      STARTUP_TIMEOUT_US,
    );
    const emptyState = {
      bytes: new Uint8Array(0),
      sessionToken: new Uint8Array(0),
      leftSideSize: 0,
      writeLevels: [],
      writeRequestId: 0,
    };
    this.#state = { ...emptyState, writeStatus: 'none' };
    this.#write(1, 'strong');
    this.#simulation.run(QUIET_US);
    this.#recordWriteOutcome();
    const firstWrite = this.#outcomes.get(1);
    this.#startedMs =
      firstWrite?.type === 'written' ? firstWrite.tag.time.physicalMs - Math.round(this.#simulation.nowUs / 1_000) : 0;
    this.#state = { ...this.#state, writeStatus: 'none' };
    this.#initialState = this.#save();
  }

  /** Yields the snapshots that follow the last action. Previously simulated actions are restored from a checkpoint. */
  *play(actions: readonly Action[]): Generator<RegisterSnapshot> {
    this.#replayActions(actions);
    const simulation = this.#simulation;
    const startUs = simulation.nowUs;
    let lastChangeUs = simulation.nowUs;
    let [lastTags, lastStatus] = ['', this.#state.writeStatus];
    // After a write, yield the first snapshot only once a replica has stored the value or the write has completed.
    if (actions.at(-1)?.type === 'write') lastTags = this.#serializeTags();
    let snapshot: RegisterSnapshot | null = null;
    const isSettled = (): boolean =>
      simulation.nowUs >=
      lastChangeUs + (snapshot === null || haveSidesConverged(snapshot) ? QUIET_US : REPAIR_TIMEOUT_US);
    while (this.#state.writeStatus === 'pending' || !isSettled()) {
      this.#recordWriteOutcome();
      const tags = this.#serializeTags();
      if (tags !== lastTags || lastStatus !== this.#state.writeStatus) {
        [lastTags, lastStatus, lastChangeUs] = [tags, this.#state.writeStatus, simulation.nowUs];
        snapshot = this.#probeLevels(simulation.nowUs - startUs);
        yield snapshot;
      }
      simulation.step();
    }
    // Reads can change without a new version, as when a replica notices that the network has healed.
    const settled = this.#probeLevels(simulation.nowUs - startUs);
    if (snapshot === null || serializeReads(settled) !== serializeReads(snapshot)) yield settled;
  }

  #replayActions(actions: readonly Action[]): void {
    const actionJsons = actions.map((action) => JSON.stringify(action));
    const firstChanged = this.#checkpoints.findIndex(({ actionJson }, i) => actionJson !== actionJsons[i]);
    if (firstChanged !== -1) this.#checkpoints.length = firstChanged;
    this.#load(this.#checkpoints.at(-1)?.state ?? this.#initialState);
    for (const action of actions.slice(this.#checkpoints.length)) {
      this.#simulation.run(action.afterUs);
      this.#recordWriteOutcome();
      this.#applyAction(action);
      this.#checkpoints.push({ actionJson: JSON.stringify(action), state: this.#save() });
    }
  }

  #applyAction(action: Action): void {
    if (action.type === 'write') return this.#write(action.member, action.level);
    const { ids } = this.#simulation;
    this.#simulation.heal();
    this.#simulation.partition(ids.slice(0, action.left), ids.slice(action.left));
    const writeStatus = this.#state.writeStatus === 'pending' ? 'pending' : 'none';
    this.#state = { ...this.#state, leftSideSize: action.left, writeStatus };
  }

  #write(member: number, level: Level): void {
    const writeLevels = [...this.#state.writeLevels, level];
    const value = new TextEncoder().encode(String(writeLevels.length));
    // Each write starts a new session (an empty token). Causal reads then use the session of the latest write.
    const options = { level, degradeTo: null, timeoutUs: TIMEOUT_US, token: new Uint8Array(0) };
    const request = { type: 'write', key: KEY, value, tag: null, ...options } as const;
    const writeRequestId = this.#simulation.sendRequest(member, { repeats: false, request });
    this.#state = { ...this.#state, writeRequestId, writeLevels, writeStatus: 'pending' };
  }

  /** Records the outcome of the last write. */
  #recordWriteOutcome(): void {
    const outcome = this.#outcomes.get(this.#state.writeRequestId);
    if (outcome === undefined || this.#state.writeStatus !== 'pending') return;
    const sessionToken = 'token' in outcome && outcome.token !== null ? outcome.token : this.#state.sessionToken;
    const writeStatus = outcome.type === 'written' ? 'written' : outcome.type === 'Unknown' ? 'unknown' : 'rejected';
    this.#state = { ...this.#state, sessionToken, writeStatus };
  }

  #serializeTags(): string {
    return JSON.stringify(this.#simulation.ids.map((id) => this.#hosts.get(id)?.highestTag(KEY)));
  }

  /** Reads from each replica at each level, in copies of the simulation. */
  #probeLevels(elapsedUs: number): RegisterSnapshot {
    const bytes = this.#simulation.save();
    const members = this.#simulation.ids;
    // These levels read only the replica's local state, so they can share one copy of the simulation.
    const [weak = [], eventual = [], causal = []] = this.#probeReads(
      bytes,
      (['weak', 'eventual', 'causal'] as const).map((level) => members.map((member) => ({ member, level }))),
    );
    const strong = members.flatMap((member) => this.#probeReads(bytes, [[{ member, level: 'strong' }]]).flat());
    const newest = weak.reduce<Tag | null>((max, { tag }) => (compareTags(tag, max) > 0 ? tag : max), null);
    const toReadResult = ({ tag, value, latencyUs }: Reply): ReadResult => {
      const type = value === null ? 'rejected' : compareTags(tag, newest) < 0 ? 'old' : 'newest';
      return { type, value, latencyUs };
    };
    return {
      elapsedUs,
      leftSideSize: this.#state.leftSideSize,
      writeValue: String(this.#state.writeLevels.length),
      writeStatus: this.#state.writeStatus,
      versions: weak.map(({ tag, value }) => ({
        value: value ?? '',
        writtenMs: (tag?.time.physicalMs ?? 0) - this.#startedMs,
        writer: tag?.member ?? 0,
        level: this.#state.writeLevels[Number(value) - 1] ?? 'strong',
        isNewest: compareTags(tag, newest) === 0,
      })),
      readResults: {
        weak: weak.map(toReadResult),
        eventual: eventual.map(toReadResult),
        causal: causal.map(toReadResult),
        strong: strong.map(toReadResult),
      },
    };
  }

  #probeReads(bytes: Uint8Array, groups: readonly (readonly ReadRequest[])[]): Reply[][] {
    const copy = this.#probeSimulation;
    this.#probeOutcomes.clear();
    copy.load(bytes);
    const beganUs = copy.nowUs;
    const { sessionToken } = this.#state;
    const requestIds = groups.map((group) =>
      group.map(({ member, level }) => {
        const options = {
          level,
          degradeTo: null,
          timeoutUs: TIMEOUT_US,
          token: level === 'causal' ? sessionToken : null,
        };
        return copy.sendRequest(member, { repeats: false, request: { type: 'read', key: KEY, ...options } });
      }),
    );
    const completedAtUs = new Map<number, number>();
    const allIds = requestIds.flat();
    copy.runUntil(() => {
      for (const id of allIds)
        if (this.#probeOutcomes.has(id) && !completedAtUs.has(id)) completedAtUs.set(id, copy.nowUs);
      return completedAtUs.size === allIds.length;
    }, 2 * TIMEOUT_US);
    return requestIds.map((ids) =>
      ids.map((id) => toReply(this.#probeOutcomes.get(id), (completedAtUs.get(id) ?? copy.nowUs) - beganUs)),
    );
  }

  #save(): CheckpointState {
    return { ...this.#state, bytes: this.#simulation.save() };
  }

  #load(state: CheckpointState): void {
    this.#outcomes.clear();
    this.#state = state;
    this.#simulation.load(state.bytes);
  }
}

function haveSidesConverged({ versions, leftSideSize }: RegisterSnapshot): boolean {
  return versions.every(({ value }, i) => value === versions[i < leftSideSize ? 0 : leftSideSize]?.value);
}

function serializeReads({ readResults }: RegisterSnapshot): string {
  return JSON.stringify(Object.values(readResults).map((results) => results.map(({ value }) => value)));
}

interface ReadRequest {
  readonly member: number;
  readonly level: Level;
}

interface Reply {
  readonly tag: Tag | null;
  /** The value read, or null if the request was rejected. */
  readonly value: string | null;
  readonly latencyUs: number;
}

function toReply(outcome: RegisterOutcome | undefined, latencyUs: number): Reply {
  if (outcome?.type !== 'read' || outcome.value === null) return { tag: null, value: null, latencyUs };
  return { tag: outcome.tag, value: new TextDecoder().decode(outcome.value), latencyUs };
}

function createSimulation(
  members: number,
  outcomes: Map<number, RegisterOutcome>,
  hosts: Map<number, RegistersHost>,
): RegisterSimulation {
  const simulation = new Simulation({ protocol: captureHosts(registers(members), hosts), seed: 1, latency: LATENCY });
  simulation.attach({
    onTimer: () => {},
    onOutcome: (id, outcome) => outcomes.set(id, outcome),
    save: () => {},
    load: () => {},
  });
  return simulation;
}

/** Captures each member's host, so that its tags can be polled for new versions. */
function captureHosts(protocol: Protocol<RegistersTypes>, hosts: Map<number, RegistersHost>): Protocol<RegistersTypes> {
  return {
    ...protocol,
    begin: (context) => {
      const run = protocol.begin(context);
      const create = run.createProcess.bind(run);
      run.createProcess = (environment) => {
        const process = create(environment);
        hosts.set(environment.member, (process as typeof process & { readonly host: RegistersHost }).host);
        return process;
      };
      return run;
    },
  };
}
