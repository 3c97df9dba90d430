import type { MemberChangeById, MembershipRequest } from '@polder/client/internal/membership';
import { CONFIGURED_MEMBERS_MAX, PolderError } from '@polder/core/internal';

export { MEMBERSHIP_PATH, type MemberChangeById, type MembershipRequest } from '@polder/client/internal/membership';

export interface MembershipCall {
  readonly request: MembershipRequest;
  readonly timeoutMs: number;
}

const DEFAULT_TIMEOUT_MS = 5_000;
const MAX_TIMEOUT_MS = 60_000;

/** Parses and validates the JSON of a membership request. Throws `InvalidRequest`. */
export function parseMembershipCall(json: string): MembershipCall {
  let value: unknown;
  try {
    value = JSON.parse(json);
  } catch (cause) {
    throw new PolderError('InvalidRequest', 'the body is not JSON', { cause });
  }
  const { request, timeoutMs = DEFAULT_TIMEOUT_MS } = requireObject(value, 'the body');
  if (typeof timeoutMs !== 'number' || !(timeoutMs > 0 && timeoutMs <= MAX_TIMEOUT_MS)) {
    throw invalidRequestError(`timeoutMs must be from 1 to ${MAX_TIMEOUT_MS}`);
  }
  return { request: parseRequest(requireObject(request, 'request')), timeoutMs };
}

function parseRequest(request: Record<string, unknown>): MembershipRequest {
  switch (request['type']) {
    case 'add':
      return { type: 'add', ...parseAddress(request), ...parseReservation(request['keepsPlaceFor']) };
    case 'change':
      return { type: 'change', changes: parseChanges(request['changes']), waits: request['waits'] === true };
    case 'readdress':
      return {
        type: 'readdress',
        member: parseMemberId(request['member']),
        ...parseAddress(request),
        ...(request['client'] === undefined
          ? {}
          : { client: parseAddress(requireObject(request['client'], 'client')) }),
      };
    case 'transfer':
      return { type: 'transfer', to: request['to'] === 0 ? 0 : parseMemberId(request['to']) };
    default:
      throw invalidRequestError('request.type must be add, change, readdress or transfer');
  }
}

/** Parses `keepsPlaceFor`, which reserves a slot with this role for a member whose process has not started yet. */
function parseReservation(value: unknown): { keepsPlaceFor?: 'voter' | 'learner' } {
  if (value === undefined) return {};
  if (value !== 'voter' && value !== 'learner') throw invalidRequestError('keepsPlaceFor must be voter or learner');
  return { keepsPlaceFor: value };
}

function parseChanges(value: unknown): MemberChangeById[] {
  if (!Array.isArray(value) || value.length === 0 || value.length > CONFIGURED_MEMBERS_MAX) {
    throw invalidRequestError(`changes must be an array of 1 to ${CONFIGURED_MEMBERS_MAX} items`);
  }
  return value.map((each: unknown) => {
    const { type, member } = requireObject(each, 'a change');
    if (type !== 'promote' && type !== 'demote' && type !== 'remove') {
      throw invalidRequestError('a change’s type must be promote, demote or remove');
    }
    return { type, member: parseMemberId(member) };
  });
}

function parseAddress({ host, port }: Record<string, unknown>): { host: string; port: number } {
  if (typeof host !== 'string' || host === '' || host.length > 255)
    throw invalidRequestError('host must be a name or an address');
  // On a `LocalNetwork` the name is the address, and the port is 0.
  if (!Number.isInteger(port) || (port as number) < 0 || (port as number) > 65_535)
    throw invalidRequestError('port must be from 0 to 65535');
  return { host, port: port as number };
}

function parseMemberId(value: unknown): number {
  if (!Number.isSafeInteger(value) || (value as number) < 1)
    throw invalidRequestError('member must be a positive integer');
  return value as number;
}

function requireObject(value: unknown, label: string): Record<string, unknown> {
  if (typeof value !== 'object' || value === null || Array.isArray(value))
    throw invalidRequestError(`${label} must be an object`);
  return value as Record<string, unknown>;
}

function invalidRequestError(message: string): PolderError {
  return new PolderError('InvalidRequest', message);
}
