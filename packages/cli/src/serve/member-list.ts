/** Parses and checks the list of members from the command line, the environment or a file. */
import type { MemberConfig } from '@polder/server/internal';
import { MAX_MEMBERS } from '../cluster/cluster-file.ts';
import { usageError } from '../exit-code.ts';

type MemberEntry = MemberConfig['members'][number];

const MEMBER_SYNTAX = 'name=id@peerHost:peerPort/clientHost:clientPort';
const FIELDS = ['name', 'id', 'peerHost', 'peerPort', 'clientHost', 'clientPort'];

/** Parses `m1=1@127.0.0.1:2380/127.0.0.1:2379,...`: name, ID, address for peers, address for clients. */
export function parseMembers(list: string): MemberEntry[] {
  return list.split(',').map((item) => {
    const match = /^([\w.-]+)=(\d+)@(\[[^\]]+\]|[^:/]+):(\d+)\/(\[[^\]]+\]|[^:/]+):(\d+)$/.exec(item.trim());
    if (match === null) throw usageError(`Invalid member "${item}". Use ${MEMBER_SYNTAX}, separated by commas.`);
    const [, name = '', id, peerHost = '', peerPort, clientHost = '', clientPort] = match;
    return {
      name,
      id: Number(id),
      peerHost: peerHost.replace(/^\[|\]$/g, ''),
      peerPort: Number(peerPort),
      clientHost: clientHost.replace(/^\[|\]$/g, ''),
      clientPort: Number(clientPort),
    };
  });
}

/** Throws if the list is invalid or lacks `ownName`, the name of the member that is starting. */
export function checkMembers(members: readonly unknown[], ownName: string): void {
  if (members.length === 0) throw usageError('Missing members. Set --members, or "members" in the --config file.');
  if (members.length > MAX_MEMBERS) throw usageError(`A cluster can have at most ${MAX_MEMBERS} members.`);
  for (const member of members) checkMember(member);
  const validMembers = members as MemberEntry[];
  if (new Set(validMembers.map((each) => each.name)).size !== validMembers.length)
    throw usageError('Two members have the same name.');
  if (new Set(validMembers.map((each) => each.id)).size !== validMembers.length)
    throw usageError('Two members have the same ID.');
  if (!validMembers.some((each) => each.name === ownName)) {
    throw usageError(
      `"${ownName}" is not in the list of members: ${validMembers.map((each) => each.name).join(', ')}.`,
    );
  }
}

function checkMember(member: unknown): void {
  if (typeof member !== 'object' || member === null) {
    throw usageError(
      `"members" has the invalid entry ${JSON.stringify(member)}. Use a string, ${MEMBER_SYNTAX},..., or objects with ${FIELDS.join(', ')}.`,
    );
  }
  const { name, id, peerHost, peerPort, clientHost, clientPort } = member as Partial<MemberEntry>;
  const isPort = (value: unknown): boolean => Number.isInteger(value) && Number(value) > 0 && Number(value) <= 65_535;
  if (typeof name !== 'string' || name === '') throw usageError('A member has no name.');
  const unknownField = Object.keys(member).find((field) => !FIELDS.includes(field));
  if (unknownField !== undefined)
    throw usageError(`${name} has the unknown field "${unknownField}". The fields are ${FIELDS.join(', ')}.`);
  if (!Number.isInteger(id) || Number(id) < 1) throw usageError(`The ID of ${name} must be a positive integer.`);
  if (typeof peerHost !== 'string' || typeof clientHost !== 'string')
    throw usageError(`${name} has no peerHost or no clientHost.`);
  if (!isPort(peerPort) || !isPort(clientPort)) throw usageError(`The ports of ${name} must be from 1 to 65535.`);
}
