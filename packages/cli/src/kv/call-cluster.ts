/** Calls a cluster's etcd API, and turns failures into messages for the user. */
import {
  ClientError,
  type EtcdClientOptions,
  type EtcdMethod,
  type EtcdRequest,
  type EtcdResponse,
} from '@polder/client/etcd';
import { createEtcdClient } from '../cluster/clients.ts';
import type { LocatedCluster } from '../cluster/locate.ts';
import { quorumAdvice, unreachableError } from '../cluster/unreachable.ts';
import { CommandError, ExitCode } from '../exit-code.ts';

/** Maps etcd's error strings to advice. The server must send these exact strings, so the CLI adds the remedy. */
const ADVICE = new Map([
  [
    'etcdserver: mvcc: database space exceeded',
    'Storage is full, so nothing was written. Delete keys (polder del --json KEY), then compact to the revision it prints (polder compact REV), or free disk space. If only one disk is full, choose another member with --endpoints. An etcd server may have applied the write despite this error.',
  ],
  ['etcdserver: user name is empty', 'This cluster requires a login. Add --user NAME --password-file FILE.'],
  [
    'etcdserver: mvcc: required revision has been compacted',
    'That revision was compacted and can no longer be used. Choose a later revision.',
  ],
  [
    'etcdserver: mvcc: required revision is a future revision',
    'The store has not reached that revision yet. Choose an earlier one. For the newest data, leave it out.',
  ],
]);

export interface CallOptions extends Pick<EtcdClientOptions, 'needsLeader'> {
  readonly timeoutMs: number;
}

/**
 * Throws a `CommandError` on failure. A request of type `read` may be retried at another member, even if the first
 * member has already executed it.
 */
export async function callCluster<Name extends EtcdMethod>(
  cluster: LocatedCluster,
  type: 'read' | 'write',
  method: Name,
  request: Partial<EtcdRequest<Name>>,
  { timeoutMs, needsLeader }: CallOptions,
): Promise<EtcdResponse<Name>> {
  const client = createEtcdClient(
    cluster.members.map(({ url }) => url),
    { needsLeader },
  );
  try {
    return await client.call(type, method, request, { timeout: timeoutMs });
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    if (error.code !== 'NoAnswer' && !wasNeverSent(error)) throw asCommandError(type, error);
    throw await unreachableError(cluster, serverMessage(error), { cause: error });
  } finally {
    client.close();
  }
}

export function asCommandError(type: 'read' | 'write', error: ClientError): CommandError {
  const { code, outcome } = error;
  const text = serverMessage(error);
  // `NoLeader` also stands for other refusals that make a client fail over, so only the member's reason tells the cause.
  const problem = code === 'Timeout' ? 'The request timed out' : text.replace(/\.$/, '');
  if (outcome === 'unknown' && code !== 'NoSpace') {
    const advice = 'The write may have been applied, or may be applied later. Read the key before retrying.';
    return new CommandError(ExitCode.unknown, `${problem}. ${advice}`, { cause: error });
  }
  if (code !== 'NoLeader' && code !== 'Timeout') {
    return new CommandError(ExitCode.failure, ADVICE.get(text) ?? text, { cause: error });
  }
  const consequence = type === 'write' ? ', so nothing was written' : '';
  return new CommandError(ExitCode.failure, `${problem}${consequence}. ${quorumAdvice()}`, { cause: error });
}

/** Whether the request failed before it was sent to any member. */
function wasNeverSent({ cause }: ClientError): boolean {
  return (cause as { readonly neverSent?: boolean } | undefined)?.neverSent === true;
}

/** Returns the server's original error message, which is the key in `ADVICE`. */
function serverMessage({ cause, message }: ClientError): string {
  return cause instanceof Error ? cause.message : message;
}
