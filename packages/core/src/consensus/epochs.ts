/**
 * The membership of the registers, a leaderless quorum store that runs beside the consensus log. This membership
 * follows the consensus configuration in numbered steps, called epochs. It lags behind, because each step needs a data
 * transfer. The state machine stores the membership, and every change goes through the log:
 *
 *   the configuration changes ──► enough voters are ready ──► a voter proposes an `EpochChange` ──► next epoch
 */
import { ByteReader, encodeToBytes } from '../base/bytes.ts';
import { list, record, varint } from './codecs.ts';
import { CONFIGURED_MEMBERS_MAX, decodeConfiguration, isUnclaimed } from './configuration.ts';
import type { Codec } from './replica.ts';

export interface Membership {
  /** Counts the membership changes, starting at 0. */
  readonly epoch: number;
  /** The initial members. This list never changes, and identifies the store. */
  readonly first: readonly number[];
  /** All members, in ascending order. */
  readonly members: readonly number[];
  /** The members that count in majorities. */
  readonly voters: readonly number[];
  /** The voters of the previous epoch. Writes that they acknowledged must be transferred to the new voters. */
  readonly before: readonly number[];
}

/** The log command that advances the membership to the next epoch. */
export interface EpochChange {
  /** The proposer's current epoch. If the epoch has advanced in the meantime, the command has no effect. */
  readonly epoch: number;
  /** The initial members according to the proposer. */
  readonly first: readonly number[];
  /** The voters that have caught up, and so count in the current epoch's quorums. */
  readonly voting: readonly number[];
}

/** The tag byte of an `EpochChange` command. No state machine command starts with it. */
const EPOCH_CHANGE = 0xfe;

const memberIdsCodec = list(varint, CONFIGURED_MEMBERS_MAX) as Codec<readonly number[]>;
const epochChangeCodec = record<EpochChange>({ epoch: varint, first: memberIdsCodec, voting: memberIdsCodec });
export const membershipCodec = record<Membership>({
  epoch: varint,
  first: memberIdsCodec,
  members: memberIdsCodec,
  voters: memberIdsCodec,
  before: memberIdsCodec,
});

export function initialMembership(members: readonly number[]): Membership {
  const first = [...members].sort((a, b) => a - b);
  return { epoch: 0, first, members: first, voters: first, before: [] };
}

/** Returns the smallest n such that any set of n voters intersects every majority. */
export function minBlockingSetSize({ length }: readonly number[]): number {
  return length - Math.floor(length / 2);
}

/**
 * Whether the epoch may advance. Enough caught-up voters must remain in the next epoch to supply all data to the new
 * voters.
 */
export function mayAdvanceEpoch(
  { voters }: Membership,
  caughtUpVoters: readonly number[],
  next: Pick<Membership, 'members' | 'voters'>,
): boolean {
  const countRemaining = (ids: readonly number[]): number => caughtUpVoters.filter((id) => ids.includes(id)).length;
  return (
    countRemaining(next.members) >= minBlockingSetSize(voters) &&
    countRemaining(next.voters) >= minBlockingSetSize(next.voters)
  );
}

export function encodeEpochChange(change: EpochChange): Uint8Array {
  return encodeToBytes((writer) => {
    writer.u8(EPOCH_CHANGE);
    epochChangeCodec.encode(writer, change);
  });
}

export function isEpochChange(command: Uint8Array): boolean {
  return command[0] === EPOCH_CHANGE;
}

/** Applies an `EpochChange` command and returns the resulting membership. Throws `MalformedBytes`. */
export function applyEpochChange(
  current: Membership | null,
  command: Uint8Array,
  configuration: Uint8Array,
): Membership | null {
  const reader = new ByteReader(command);
  reader.u8();
  const { epoch, first, voting } = epochChangeCodec.decode(reader);
  reader.end();
  const membership = current ?? initialMembership(first);
  if (epoch !== membership.epoch || configuration.length === 0) return current;
  const decoded = decodeConfiguration(configuration);
  // The proposer may have been started with a wrong list of initial members, so compare it with the configuration.
  // There, only initial members have 0 as their data directory ID (`directory`).
  const hasSameInitialMembers = decoded.members.every(
    ({ id, directory }) => (directory === 0) === membership.first.includes(id),
  );
  if (!hasSameInitialMembers) return current;
  const next = nextMembership(membership, decoded);
  return next !== null && mayAdvanceEpoch(membership, voting, next) ? next : current;
}

/**
 * Returns the next epoch's membership on the way to `configuration`, or null if the membership already matches or the
 * configuration is joint. Only one member per epoch becomes a voter, because each new voter must first catch up from a
 * quorum of the others.
 */
export function nextMembership(
  { epoch, first, members, voters }: Membership,
  configuration: Pick<ReturnType<typeof decodeConfiguration>, 'joint' | 'members'>,
): Membership | null {
  if (configuration.joint) return null;
  // Skip member IDs that are reserved for processes that have not joined yet.
  const claimedMembers = configuration.members.filter((member) => !isUnclaimed(member));
  const nextMembers = claimedMembers.map(({ id }) => id);
  const targetVoters = claimedMembers.filter(({ votes }) => votes).map(({ id }) => id);
  const newVoter = targetVoters.find((id) => !voters.includes(id));
  const nextVoters = targetVoters.filter((id) => voters.includes(id) || id === newVoter);
  if (String(nextMembers) === String(members) && String(nextVoters) === String(voters)) return null;
  return { epoch: epoch + 1, first, members: nextMembers, voters: nextVoters, before: voters };
}
