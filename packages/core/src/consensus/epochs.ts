/**
 * The membership of the leaderless registers, which follows the cluster's configuration in epochs. The registers need
 * time to transfer data for each change, so they cannot switch with the configuration. The state machine stores their
 * membership, and the log orders its changes:
 *
 *   the configuration changes ──► enough voters are ready ──► one proposes an `EpochChange` ──► next epoch
 */
import { ByteReader, encoded } from '../base/bytes.ts';
import { list, record, varint } from './codecs.ts';
import { CONFIGURED_MEMBERS_MAX, decodeConfiguration, isUnclaimed } from './configuration.ts';
import type { Codec } from './replica.ts';

export interface Membership {
  /** Counts the membership changes, starting at 0. */
  readonly epoch: number;
  /** The members that the store was created with, which identify it permanently. */
  readonly first: readonly number[];
  /** All members, in ascending order. */
  readonly members: readonly number[];
  /** The members that count in majorities. */
  readonly voters: readonly number[];
  /** The voters of the previous epoch. What they have acknowledged must reach the new voters. */
  readonly before: readonly number[];
}

/** The log command that advances the membership to the next epoch. */
export interface EpochChange {
  /** The proposer's current epoch. If the epoch has advanced since, the command has no effect. */
  readonly epoch: number;
  readonly first: readonly number[];
  /** The voters that have caught up, and so count in the current epoch's quorums. */
  readonly voting: readonly number[];
}

/** First byte of the command. No command of a state machine begins with it. */
const EPOCH_CHANGE = 0xfe;

const ids = list(varint, CONFIGURED_MEMBERS_MAX) as Codec<readonly number[]>;
const epochChangeCodec = record<EpochChange>({ epoch: varint, first: ids, voting: ids });
export const membershipCodec = record<Membership>({
  epoch: varint,
  first: ids,
  members: ids,
  voters: ids,
  before: ids,
});

export function initialMembership(members: readonly number[]): Membership {
  const first = [...members].sort((a, b) => a - b);
  return { epoch: 0, first, members: first, voters: first, before: [] };
}

/** Returns the minimum number of voters that intersects every majority. */
export function blockingCount({ length }: readonly number[]): number {
  return length - Math.floor(length / 2);
}

/**
 * Whether the epoch may advance: enough caught-up voters (`voting`) must remain for the new voters to fetch all data
 * from them.
 */
export function mayAdvanceEpoch(
  { voters }: Membership,
  voting: readonly number[],
  next: Pick<Membership, 'members' | 'voters'>,
): boolean {
  const stayIn = (ids: readonly number[]): number => voting.filter((id) => ids.includes(id)).length;
  return stayIn(next.members) >= blockingCount(voters) && stayIn(next.voters) >= blockingCount(next.voters);
}

export function encodeEpochChange(move: EpochChange): Uint8Array {
  return encoded((writer) => {
    writer.u8(EPOCH_CHANGE);
    epochChangeCodec.encode(writer, move);
  });
}

export function isEpochChange(command: Uint8Array): boolean {
  return command[0] === EPOCH_CHANGE;
}

/** Applies an `EpochChange` command and returns the resulting membership. Throws `MalformedBytes`. */
export function applyEpochChange(
  present: Membership | null,
  command: Uint8Array,
  configuration: Uint8Array,
): Membership | null {
  const reader = new ByteReader(command);
  reader.u8();
  const { epoch, first, voting } = epochChangeCodec.decode(reader);
  reader.end();
  const before = present ?? initialMembership(first);
  if (epoch !== before.epoch || configuration.length === 0) return present;
  const decoded = decodeConfiguration(configuration);
  // The proposer may have been started with a wrong member list. Exactly the initial members have directory 0 here.
  const isFirst = decoded.members.every(({ id, directory }) => (directory === 0) === before.first.includes(id));
  if (!isFirst) return present;
  const next = nextMembership(before, decoded);
  return next !== null && mayAdvanceEpoch(before, voting, next) ? next : present;
}

/**
 * Returns the next epoch's membership on the way to a configuration, or null if they already match or the configuration
 * is joint. Only one member per epoch becomes a voter, because each must first catch up from a quorum of the others.
 */
export function nextMembership(
  { epoch, first, members, voters }: Membership,
  configuration: Pick<ReturnType<typeof decodeConfiguration>, 'joint' | 'members'>,
): Membership | null {
  if (configuration.joint) return null;
  const present = configuration.members.filter((member) => !isUnclaimed(member));
  const next = present.map(({ id }) => id);
  const wanted = present.filter(({ votes }) => votes).map(({ id }) => id);
  const added = wanted.find((id) => !voters.includes(id));
  const nextVoters = wanted.filter((id) => voters.includes(id) || id === added);
  if (String(next) === String(members) && String(nextVoters) === String(voters)) return null;
  return { epoch: epoch + 1, first, members: next, voters: nextVoters, before: voters };
}
