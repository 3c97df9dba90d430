/** All protocols by which members can replicate their log. Nothing else that members run names one. */
import { assert } from '../base/assert.ts';
import { ByteReader } from '../base/bytes.ts';
import { PolderError } from '../base/error.ts';
import type { LogProtocol, ReplicaOptions } from '../consensus/log-protocol.ts';
import { PAXOS } from '../consensus/paxos/protocol.ts';
import { readPbftMessage, type Seals } from '../consensus/pbft/index.ts';
import { RAFT } from '../consensus/raft/protocol.ts';
import type { Rules } from '../consensus/rules-version.ts';
import { Driver } from './driver.ts';
import { decodeFrame } from './frame.ts';
import type { DriverOptions } from './options.ts';
import type { PbftLie } from './pbft/corruption.ts';
import { PbftDriver } from './pbft/driver.ts';

/** A driver without its message type, which only the protocol needs. */
export type AnyDriver<Result, Query, Answer> = Omit<
  Pick<Driver<never, Result, Query, Answer>, keyof Driver<never, Result, Query, Answer>>,
  'save' | 'load' | 'snapshotSoon'
> & {
  /** PBFT's members agree on their checkpoints, and have none on demand. */
  readonly snapshotSoon?: () => void;
};

export interface MemberProtocol {
  /**
   * Whether members do not believe each other. They sign what they say, so each needs keys. Their cluster never gets other
   * members, and elects no leader that could be chosen or hold a lease.
   */
  readonly signs: boolean;
  /** Whether the cluster's members can change under these rules. */
  readonly changesMembers: (version: Partial<Rules>) => boolean;
  /** `seals`: the signatures, which only protocols need that sign. */
  readonly newDriver: <Result, Query, Answer>(
    common: Omit<DriverOptions<unknown, Result, Query, Answer>, 'codec' | 'createReplica'>,
    replica: Omit<ReplicaOptions<never>, 'rules'>,
    seals: Seals | null,
  ) => AnyDriver<Result, Query, Answer>;
  /** Says in a few words what a frame is. Throws a `PolderError` if another protocol has sent it. */
  readonly wordsOf: (frame: Uint8Array) => string;
}

function trusting<Message, Rules>(
  { codec, newReplica, wordsOf }: LogProtocol<Message, Rules>,
  changesMembers: MemberProtocol['changesMembers'] = () => true,
): MemberProtocol {
  return {
    signs: false,
    changesMembers,
    newDriver: (common, options) =>
      new Driver({ ...common, codec, createReplica: (outbox) => newReplica(options, outbox) }),
    wordsOf: (frame) => wordsOf(decodeFrame(codec, frame).message),
  };
}

export const PROTOCOLS = {
  raft: trusting(RAFT),
  // It could not change its members in the first release. All members run a later one once they have agreed on later rules.
  paxos: trusting(PAXOS, ({ agreed = 0, first = 0 }) => agreed > first),
  pbft: {
    signs: true,
    changesMembers: () => true,
    newDriver: (common, { members, contextOf, timing }, seals) => {
      const { stateMachine } = common;
      assert(seals !== null && 'stageSnapshot' in stateMachine, 'the options were checked');
      const replica = { members, ...(contextOf && { contextOf }), ...(timing && { timing }) };
      return new PbftDriver({ ...common, ...replica, stateMachine, seals });
    },
    wordsOf: (frame) => readPbftMessage(new ByteReader(frame)).type,
  },
} as const satisfies Record<string, MemberProtocol>;

export type ProtocolName = keyof typeof PROTOCOLS;

/** Protocols that need no keys, so that a backup alone is enough to begin a cluster. */
export const TRUSTING: readonly string[] = Object.keys(PROTOCOLS).filter(
  (name) => !protocolOf(name as ProtocolName).signs,
);

export function protocolOf(name: ProtocolName = 'raft'): MemberProtocol {
  return PROTOCOLS[name];
}

/** Lets a member lie to the others, as a test; null: it is honest again. Throws `NeedsPbft`. */
export function corrupt(driver: object, lie: PbftLie | null): void {
  if (driver instanceof PbftDriver) return driver.corrupt(lie);
  const why = 'Raft and Paxos trust every member, so a lie would simply destroy the data';
  throw new PolderError('NeedsPbft', `${why}. Start a cluster with --consensus pbft for this.`);
}
