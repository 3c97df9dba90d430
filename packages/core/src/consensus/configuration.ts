/**
 * Cluster membership: the members, and which of them vote (Raft §6; dissertation §4). A configuration is a log entry
 * that a leader creates. A change of voters goes through a joint configuration, which needs separate majorities of the
 * old and the new voters. The leader exits the joint configuration automatically.
 *
 * In a member's record, `votes` marks a voter. In a joint configuration, `votes` marks the new voters, `voted` the old
 * voters, and `leaves` the members that are being removed. `directory` is the ID of the member's data directory (0 for
 * the initial members), and `context` is opaque data such as its addresses.
 */

import { assert, unreachable } from '../base/assert.ts';
import { ByteReader, encodeToBytes } from '../base/bytes.ts';
import { PolderError } from '../base/error.ts';
import { bool, bytes, list, record, varint } from './codecs.ts';
import { MAX_LIST_LENGTH } from './entry-codec.ts';
import type { Configuration, ConfiguredMember, Entry, MembershipChange } from './replica.ts';
import { type Codec } from './replica.ts';

export const CONFIGURED_MEMBERS_MAX = 31;
export const CONTEXT_BYTES_MAX = 4096;
const CHANGES_MAX = CONFIGURED_MEMBERS_MAX;
const NO_CONTEXT = new Uint8Array(0);
/**
 * The placeholder data directory ID of a member that was added before its process started. Real directory IDs are
 * lower. The first process to claim the member ID permanently binds that ID to the process's data directory. Until
 * then, messages from the member are ignored.
 */
export const RESERVED_FOR_VOTER = 2 ** 48;
/** Like `RESERVED_FOR_VOTER`, but for a member that will remain a learner. */
export const RESERVED_FOR_LEARNER = 2 ** 48 + 1;

/** Returns the initial configuration of a cluster. It is empty on a member that joins a running cluster. */
export function initialConfiguration(
  ids: readonly number[],
  contextOf: (id: number) => Uint8Array = () => NO_CONTEXT,
): Configuration {
  const members = [...ids]
    .sort((a, b) => a - b)
    .map((id) => ({ id, directory: 0, context: contextOf(id), votes: true, voted: false, leaves: false }));
  return { members, joint: false, nextMember: (members.at(-1)?.id ?? 0) + 1 };
}

export function findConfiguredMember(configuration: Configuration, id: number): ConfiguredMember | undefined {
  return configuration.members.find((member) => member.id === id);
}

/** Returns the other initial members, or an empty list if `id` is not an initial member. */
export function initialPeers(configuration: Configuration, id: number): readonly number[] {
  const isInitial = findConfiguredMember(configuration, id)?.directory === 0;
  const peers = configuration.members.filter((member) => isInitial && member.directory === 0 && member.id !== id);
  return peers.map((member) => member.id);
}

/** Whether the member ID is reserved and no process has claimed it yet (see `RESERVED_FOR_VOTER`). */
export function isUnclaimed({ directory }: Pick<ConfiguredMember, 'directory'>): boolean {
  return directory >= RESERVED_FOR_VOTER;
}

/** Whether this ID belonged to a member that was removed. IDs are never reused. */
export function wasRemoved(configuration: Configuration, id: number): boolean {
  return id < configuration.nextMember && findConfiguredMember(configuration, id) === undefined;
}

/**
 * Returns the next configuration, which is joint if the voters change. Throws `InvalidChange` if a change is invalid.
 */
export function applyChanges(configuration: Configuration, changes: readonly MembershipChange[]): Configuration {
  assert(!configuration.joint, 'no change starts during a joint configuration');
  if (changes.length === 0 || changes.length > CHANGES_MAX)
    throw invalidChangeError(`1 to ${CHANGES_MAX} changes are allowed per request`);
  const changedIds = new Set(changes.map(({ id }) => id));
  if (changedIds.size !== changes.length) throw invalidChangeError('one member is changed twice');
  let next = configuration;
  for (const change of changes) next = applyChange(next, change);
  if (!next.members.some(({ votes, leaves }) => votes && !leaves)) throw invalidChangeError('no voter would be left');
  const joint = next.members.some(
    ({ id, votes }) => votes !== (findConfiguredMember(configuration, id)?.votes ?? false),
  );
  if (!joint) return { ...next, members: next.members.filter(({ leaves }) => !leaves) };
  const members = next.members.map((member) => ({
    ...member,
    voted: findConfiguredMember(configuration, member.id)?.votes ?? false,
  }));
  return { ...next, members, joint };
}

/** Returns the configuration that takes over once the joint configuration is committed (§6). */
export function leaveJoint(configuration: Configuration): Configuration {
  assert(configuration.joint, 'leaveJoint requires a joint configuration');
  const members = configuration.members.filter(({ leaves }) => !leaves).map((member) => ({ ...member, voted: false }));
  return { ...configuration, members, joint: false };
}

function applyChange(configuration: Configuration, change: MembershipChange): Configuration {
  const { id } = change;
  const member = findConfiguredMember(configuration, id);
  if (change.type === 'addLearner') return addLearner(configuration, change);
  if (member === undefined) throw invalidChangeError(`member ${id} is not in this cluster`);
  switch (change.type) {
    case 'claim':
      if (!isUnclaimed(member)) throw invalidChangeError(`the reserved member ID ${id} is already claimed`);
      checkContext(change.context);
      return withMember(configuration, { ...member, directory: checkDirectoryId(change), context: change.context });
    case 'promote':
      if (isUnclaimed(member)) throw invalidChangeError(`member ${id} has not been started yet: start it first`);
      if (member.votes) throw invalidChangeError(`member ${id} is already a voter`);
      return withMember(configuration, { ...member, votes: true });
    case 'demote':
      if (!member.votes) throw invalidChangeError(`member ${id} is already a learner`);
      return withMember(configuration, { ...member, votes: false });
    case 'remove':
      return withMember(configuration, { ...member, votes: false, leaves: true });
    case 'readdress':
      checkContext(change.context);
      return withMember(configuration, { ...member, context: change.context });
    default:
      return unreachable(change);
  }
}

function addLearner(
  configuration: Configuration,
  { id, directory, context }: Extract<MembershipChange, { type: 'addLearner' }>,
): Configuration {
  // The next member's ID must be a safe integer too.
  if (!Number.isSafeInteger(id + 1) || id < configuration.nextMember) {
    throw invalidChangeError(`a new member's ID must be at least ${configuration.nextMember}: IDs are never reused`);
  }
  if (!Number.isSafeInteger(directory) || directory < 1)
    throw invalidChangeError('a new member must specify its data directory');
  checkContext(context);
  if (configuration.members.length >= CONFIGURED_MEMBERS_MAX) {
    throw invalidChangeError(`a cluster has at most ${CONFIGURED_MEMBERS_MAX} members`);
  }
  const member = { id, directory, context, votes: false, voted: false, leaves: false };
  return { ...configuration, members: [...configuration.members, member], nextMember: id + 1 };
}

function checkDirectoryId({ directory }: { readonly directory: number }): number {
  const isValid = Number.isSafeInteger(directory) && directory > 0 && !isUnclaimed({ directory });
  if (!isValid) throw invalidChangeError('a member must specify its data directory');
  return directory;
}

function checkContext(context: Uint8Array): void {
  if (context.length > CONTEXT_BYTES_MAX)
    throw invalidChangeError(`a member's context must not exceed ${CONTEXT_BYTES_MAX} bytes`);
}

function withMember(configuration: Configuration, member: ConfiguredMember): Configuration {
  const members = configuration.members.map((other) => (other.id === member.id ? member : other));
  return { ...configuration, members };
}

function invalidChangeError(reason: string): PolderError {
  return new PolderError('InvalidChange', `the membership was not changed: ${reason}`);
}

/**
 * Whether the entry is a configuration. Only configurations and no-ops have no `origin` (proposer), and a no-op has an
 * empty command.
 */
export function isConfiguration(entry: Entry): boolean {
  return entry.origin === null && entry.command.length > 0;
}

const MEMBER_CODEC = record<ConfiguredMember>({
  id: varint,
  directory: varint,
  context: bytes,
  votes: bool,
  voted: bool,
  leaves: bool,
});
const CONFIGURATION_CODEC = record<Configuration>({
  joint: bool,
  nextMember: varint,
  members: list(MEMBER_CODEC, MAX_LIST_LENGTH),
});

export function encodeConfiguration(configuration: Configuration): Uint8Array {
  return encodeToBytes((writer) => CONFIGURATION_CODEC.encode(writer, configuration));
}

/** Decodes and validates a configuration. Throws `MalformedBytes`. */
export function decodeConfiguration(bytes: Uint8Array): Configuration {
  const reader = new ByteReader(bytes);
  const configuration = CONFIGURATION_CODEC.decode(reader);
  const { members, nextMember } = configuration;
  reader.end();
  const hasValidIds = members.every(({ id }, i) => id > (members[i - 1]?.id ?? 0) && id < nextMember);
  if (!hasValidIds || members.length > CONFIGURED_MEMBERS_MAX) {
    throw new PolderError('MalformedBytes', 'the configuration is inconsistent, or not in this version’s format');
  }
  return configuration;
}

export const configurationCodec: Codec<Configuration> = {
  encode: (writer, configuration) => writer.bytes(encodeConfiguration(configuration)),
  decode: (reader) => decodeConfiguration(reader.bytes()),
};

/** Returns the sets of voters that must each agree by majority. A joint configuration has two. */
export function votingSets({ members, joint }: Configuration): readonly (readonly number[])[] {
  const newVoters = members.filter(({ votes }) => votes).map(({ id }) => id);
  return joint ? [newVoters, members.filter(({ voted }) => voted).map(({ id }) => id)] : [newVoters];
}

export function mayVote(configuration: Configuration, id: number): boolean {
  const member = findConfiguredMember(configuration, id);
  return member !== undefined && (member.votes || member.voted);
}
