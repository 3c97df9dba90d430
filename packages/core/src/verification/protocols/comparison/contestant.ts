/** A protocol to compare. `COMPARED_PROTOCOLS` has the built-in ones; any other simulated protocol can be added. */
import { utf8 } from '../../../base/bytes.ts';
import { DEFAULT_TIMING } from '../../../consensus/timing.ts';
import { defaultPbftSizes } from '../../../driver/pbft/driver.ts';
import type { Protocol, ProtocolTypes } from '../../simulation/protocol.ts';
import { paxos } from '../paxos/protocol.ts';
import { pbftStore } from '../pbft/replicated-store.ts';
import { raft } from '../raft/protocol.ts';
import { registers } from '../registers/protocol.ts';
import type { RegistersTypes } from '../registers/types.ts';
import type { StoreRequest } from '../store/types.ts';

export interface ComparedProtocol<Types extends ProtocolTypes = ProtocolTypes> {
  readonly name: string;
  readonly protocol: (members: number) => Protocol<Types>;
  /** Returns the request that writes value `n`. */
  readonly write: (n: number) => Types['request'];
  /** Cluster sizes to measure. The first is the default size. */
  readonly sizes: readonly number[];
  /** The theoretical cost of one write, without other traffic. */
  readonly theory?: TheoreticalCosts;
}

export interface TheoreticalCosts {
  /**
   * The number of messages needed to commit one write and notify every member. `of(members)` evaluates the formula for
   * a cluster size.
   */
  readonly messages: { readonly formula: string; readonly of: (members: number) => number };
  /** Number of message delays from the request to the response, measured at the member that the client contacts. */
  readonly delays: number;
  /** How many member failures the protocol tolerates, as a formula. */
  readonly tolerates: string;
}

const VALUE = utf8('x'.repeat(256));
const MAJORITY_SIZES = [3, 5, 7, 9, 15, 21, 31];

function put(n: number): StoreRequest {
  return { kind: 'propose', request: { type: 'put', key: utf8(`key ${n % 100}`), value: VALUE } };
}

/** One entry and one acknowledgement per follower. The commit index is piggybacked on the next entry. */
const RAFT_THEORY: TheoreticalCosts = {
  messages: { formula: '2(n − 1)', of: (members) => 2 * (members - 1) },
  delays: 2,
  tolerates: 'f crashes among 2f + 1',
};

const PAXOS_THEORY: TheoreticalCosts = {
  messages: { formula: '3(n − 1)', of: (members) => 3 * (members - 1) },
  delays: 2,
  tolerates: 'f crashes among 2f + 1',
};

const RAFT: ComparedProtocol<{ request: StoreRequest; outcome: unknown; status: object }> = {
  name: 'Raft',
  protocol: (members) => raft(members, { timing: DEFAULT_TIMING }) as never,
  write: put,
  sizes: MAJORITY_SIZES,
  theory: RAFT_THEORY,
};

const PAXOS: typeof RAFT = {
  name: 'Multi-Paxos',
  protocol: (members) => paxos(members, { timing: DEFAULT_TIMING }) as never,
  write: put,
  sizes: MAJORITY_SIZES,
  theory: PAXOS_THEORY,
};

const PBFT: typeof RAFT = {
  name: 'PBFT',
  protocol: (members) => pbftStore(members, { storeTiming: DEFAULT_TIMING, shape: defaultPbftSizes(members) }) as never,
  write: put,
  sizes: [4, 7, 10, 13, 16],
  theory: {
    // Pre-prepares, prepares, commits and replies: (n − 1) + (n − 1)² + n(n − 1) + (n − 1).
    messages: { formula: '(2n + 1)(n − 1)', of: (members) => (2 * members + 1) * (members - 1) },
    delays: 4,
    tolerates: 'f Byzantine among 3f + 1',
  },
};

const REGISTERS: ComparedProtocol<RegistersTypes> = {
  name: 'Registers, strong',
  protocol: (members) => registers(members),
  write: (n) => ({
    repeats: false,
    request: {
      type: 'write',
      level: 'strong',
      degradeTo: null,
      timeoutUs: 5_000_000,
      token: null,
      key: `key ${n % 100}`,
      value: VALUE,
      tag: null,
    },
  }),
  sizes: MAJORITY_SIZES,
  theory: {
    messages: { formula: '4(n − 1)', of: (members) => 4 * (members - 1) },
    delays: 4,
    tolerates: 'f crashes among 2f + 1',
  },
};

export const COMPARED_PROTOCOLS = [RAFT, PAXOS, PBFT, REGISTERS] as readonly ComparedProtocol[];
