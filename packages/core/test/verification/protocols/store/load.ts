/** Offers a simulated cluster writes at a fixed rate, and reports what its clients and its log saw. */
import { utf8 } from '../../../../src/base/bytes.ts';
import { DEFAULT_TIMING } from '../../../../src/consensus/timing.ts';
import { PaxosCluster } from '../../../../src/verification/protocols/paxos/protocol.ts';
import { SimulatedCluster } from '../../../../src/verification/protocols/raft/protocol.ts';
import type { StoreCluster } from '../../../../src/verification/protocols/store/cluster.ts';
import { NORMAL_NETWORK } from '../../../../src/verification/simulation/world/network.ts';

const STEP_US = 20_000;
const READ_EVERY_STEPS = 25;

export interface Conditions {
  readonly bytesPerSecond?: number;
  /** The position in `members` of the only member with narrow links. */
  readonly narrow?: number;
  readonly roundTripUs?: number;
  /** The duration of a log write, which consists of two disk operations. */
  readonly syncUs?: number;
}

export interface Load {
  readonly valueBytes: number;
  readonly perSecond: number;
  readonly seconds: number;
  /** The positions in `members` of the members that have clients. Default: all. */
  readonly at?: readonly number[];
}

interface Call {
  readonly id: number;
  readonly member: number;
  readonly startedUs: number;
  outcome: string;
  latencyUs: number;
}

export class LoadedCluster {
  readonly cluster: StoreCluster<object>;
  /** The leader comes first. */
  readonly members: readonly number[];

  constructor(
    protocol: 'raft' | 'paxos',
    conditions: Conditions,
    overrides: { members?: number; snapshotEntries?: number; trailingEntries?: number } = {},
  ) {
    const diskSpeed = { minLatencyUs: 500, maxLatencyUs: 500 };
    const options = { seed: 1, members: 3, timing: DEFAULT_TIMING, diskSpeed, ...overrides };
    const cluster = protocol === 'raft' ? new SimulatedCluster(options) : new PaxosCluster(options);
    this.cluster = cluster as unknown as StoreCluster<object>;
    for (const member of cluster.ids) cluster.put(member, 'small', '');
    this.members = [...new Set([cluster.leader(), ...cluster.ids])];
    this.setConditions(conditions);
  }

  setConditions({ bytesPerSecond = 0, narrow, roundTripUs = 1_000, syncUs = 1_000 }: Conditions): void {
    const { cluster } = this;
    // A constant latency keeps the frames in order, as TCP does.
    const latency = { type: 'uniform', minUs: roundTripUs / 2, maxUs: roundTripUs / 2 } as const;
    const narrowMember = this.members[narrow ?? -1];
    cluster.setNetworkConditions({ ...NORMAL_NETWORK, latency, bytesPerSecond, ...(narrowMember && { narrowMember }) });
    for (const member of cluster.ids) cluster.member(member).world.setDiskSlowness(syncUs / 1_000);
  }

  /** Runs until every call has ended. Each member with clients also gets two reads a second. */
  offer({ valueBytes, perSecond, seconds, at = [0, 1, 2] }: Load) {
    const { cluster } = this;
    const members = this.members.filter((_, position) => at.includes(position));
    const put = { type: 'put', key: utf8('large'), value: new Uint8Array(valueBytes) } as const;
    const before = this.#readLog();
    const startUs = cluster.nowUs;
    const writes: Call[] = [];
    const reads: Call[] = [];
    let open: Call[] = [];
    const track = (calls: Call[], member: number, id: number): void => {
      const call = { id, member, startedUs: cluster.nowUs, outcome: 'pending', latencyUs: 0 };
      calls.push(call);
      open.push(call);
    };
    for (let step = 0; step * STEP_US < seconds * 1e6 || open.length > 0; step++) {
      const elapsedSeconds = Math.min(seconds, ((step + 1) * STEP_US) / 1e6);
      while (writes.length < elapsedSeconds * perSecond) {
        const member = members[writes.length % members.length] as number;
        track(writes, member, cluster.propose(member, put));
      }
      if (step % READ_EVERY_STEPS === 0 && elapsedSeconds < seconds)
        for (const member of members) track(reads, member, cluster.read(member, { type: 'range', key: utf8('small') }));
      cluster.run(STEP_US);
      for (const call of open) {
        const outcome = cluster.outcome(call.id);
        call.outcome = outcome.type === 'rejected' ? outcome.reason : outcome.type;
        call.latencyUs = cluster.nowUs - call.startedUs;
      }
      open = open.filter(({ outcome }) => outcome === 'pending');
    }
    const after = this.#readLog();
    const elapsedUs = cluster.nowUs - startUs;
    return {
      writes,
      reads,
      elapsedUs,
      entries: after.lastIndex - before.lastIndex,
      elections: after.term - before.term,
    };
  }

  #readLog(): { lastIndex: number; term: number } {
    const statuses = this.cluster.status();
    return {
      lastIndex: Math.max(...statuses.map((status) => status?.lastIndex ?? 0)),
      term: Math.max(...statuses.map((status) => status?.term ?? 0)),
    };
  }
}
