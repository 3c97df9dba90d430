/** Recovers administrative access when nobody can log in, by creating a root user or resetting a user's password. */

import { setTimeout as sleep } from 'node:timers/promises';
import { GrpcError } from '@polder/client/internal/grpc/status';
import {
  type AuthCommand,
  type AuthResult,
  KV_ERRORS,
  type KvErrorCode,
  type KvResult,
  ROOT,
} from '@polder/core/kv/internal';
import { PasswordHasher } from '../../api/auth/passwords.ts';
import { checkArgument, objectWith, SIGNAL, type Validator, WELL_FORMED_STRING } from '../../base/arguments.ts';
import { OperationError } from '../../base/errors.ts';
import { unwrapResponse } from '../../store/kv-errors.ts';
import type { Member } from './member.ts';

const RETRY_DELAY_MS = 100;
/** Validates a password. Unlike other validators, it keeps the value out of its error message. */
const PASSWORD_VALIDATOR: Validator = (value, name) => (typeof value === 'string' ? null : `${name} must be a string`);

/**
 * Sets a user's password and grants the root role, creating the user if necessary. `member` runs in this process, so it
 * needs no login. The change goes through the log, and the call is idempotent. Throws an `OperationError` if no quorum
 * responds before the signal aborts. Throws `InvalidRequest` for a user that was created without a password.
 */
export async function resetPassword(
  member: Pick<Member, 'propose'>,
  user: string,
  password: string,
  signal: AbortSignal,
): Promise<void> {
  const usage = "resetPassword(member, 'root', password, AbortSignal.timeout(10_000))";
  checkArgument(objectWith('the result of startMember()', 'propose'), member, 'member', usage);
  checkArgument(WELL_FORMED_STRING, user, 'user', usage);
  checkArgument(PASSWORD_VALIDATOR, password, 'password', usage);
  checkArgument(SIGNAL, signal, 'signal', usage);
  const hash = await new PasswordHasher().hash(password, signal);
  const addResult = await propose(member, { do: 'addUser', user, password: hash }, signal);
  if (addResult.type === 'error') {
    if (addResult.code !== 'userExists') throw toGrpcError(addResult.code);
    const userInfo = await execute(member, { do: 'getUser', user }, signal);
    if (userInfo.type === 'names' && userInfo.hasPassword === false) throw noPasswordError(user);
    await execute(member, { do: 'changePassword', user, password: hash }, signal);
  }
  await execute(member, { do: 'grantRole', user, role: ROOT }, signal);
}

async function execute(
  member: Pick<Member, 'propose'>,
  command: AuthCommand,
  signal: AbortSignal,
): Promise<AuthResult> {
  const result = await propose(member, command, signal);
  if (result.type === 'error') throw toGrpcError(result.code);
  return unwrapResponse(result, 'auth').answer;
}

/** Proposes an auth command, retrying because a member that has just started does not know the leader yet. */
async function propose(member: Pick<Member, 'propose'>, command: AuthCommand, signal: AbortSignal): Promise<KvResult> {
  for (;;) {
    try {
      return await member.propose({ type: 'auth', command }, { signal });
    } catch (error) {
      if (!(error instanceof OperationError) || error.code === 'Stopped' || signal.aborted) throw error;
      await sleep(RETRY_DELAY_MS);
    }
  }
}

function toGrpcError(code: KvErrorCode): GrpcError {
  const { grpc, text } = KV_ERRORS[code];
  return new GrpcError(grpc, text);
}

/** As in etcd, a user without a password logs in only by certificate, and the store ignores a new password. */
function noPasswordError(user: string): OperationError {
  const message = `The user "${user}" was created without a password and cannot be given one, so nothing was changed. Specify a new user (--user), who will be granted the root role.`;
  return new OperationError('InvalidRequest', 'notApplied', message);
}
