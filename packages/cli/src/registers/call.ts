/** Sends register requests to members, and turns failures into messages for the user. */
import { ClientError, type RegisterOperation, type RegisterResponse, type Reply } from '@polder/client/polder';
import { createMemberClient } from '../cluster/clients.ts';
import type { LocatedCluster } from '../cluster/locate.ts';
import { fetchStatus } from '../cluster/member-http.ts';
import { hasAnyResponse, probeMembers, rankMemberUrls } from '../cluster/probe.ts';
import { unreachableError } from '../cluster/unreachable.ts';
import { CommandError, ExitCode } from '../exit-code.ts';

/** The timeout of `isRegister`. It is short, because the result only adds a hint to a "key not found" error. */
const HINT_TIMEOUT_MS = 1_000;

/** Drops the members before the first that responds, because `callRegisters` cannot fail over from a hung member. */
export async function skipToFirstResponder(cluster: LocatedCluster): Promise<LocatedCluster> {
  if (cluster.members.length === 1) return cluster;
  const { responses, timeoutReason } = await probeMembers(cluster, fetchStatus, {
    isSufficient: hasAnyResponse,
    // Successive commands should use the same member, so that they read their own writes.
    isConclusive: ([first]) => first !== null,
  });
  if (timeoutReason !== undefined) throw await unreachableError(cluster, timeoutReason);
  const firstIndex = responses.findIndex((status) => status !== null);
  return { ...cluster, members: cluster.members.slice(Math.max(0, firstIndex)) };
}

/**
 * Sends a request to the first member that accepts a connection, without failing over afterwards. Throws a
 * `CommandError` on failure.
 */
export async function callRegisters(
  cluster: LocatedCluster,
  operation: RegisterOperation,
  request: object,
  timeoutMs: number,
): Promise<RegisterResponse> {
  let lastError: string | undefined;
  for (const { name, url } of cluster.members) {
    let reply: Reply<RegisterResponse>;
    try {
      reply = await createMemberClient(url).sendRegisterRequest(operation, request, timeoutMs);
    } catch (cause) {
      if (!(cause instanceof ClientError)) throw cause;
      lastError = cause.message;
      if (cause.outcome === 'notApplied') continue;
      const text = `${name} does not answer (${lastError}).`;
      if (operation !== 'write' && operation !== 'delete') throw new CommandError(ExitCode.failure, text, { cause });
      const advice = 'The write may have been applied, or may be applied later. Read the register before retrying.';
      throw new CommandError(ExitCode.unknown, `${text} ${advice}`, { cause });
    }
    if (reply.type === 'answered') return reply.answer;
    const { code, outcome, message } = reply.refusal;
    throw new CommandError(
      outcome === 'unknown' ? ExitCode.unknown : ExitCode.failure,
      `${name}: ${code}: ${message.replaceAll('degradeTo', '--degrade-to')}`,
      { cause: reply.refusal },
    );
  }
  throw await unreachableError(cluster, lastError);
}

/**
 * Whether the cluster has a register with this name. Used to hint that the user may have meant the register store
 * rather than the key-value store.
 */
export async function isRegister(cluster: LocatedCluster, key: string): Promise<boolean> {
  const [url] = await rankMemberUrls({ ...cluster, timeoutMs: HINT_TIMEOUT_MS });
  if (url === undefined || key === '') return false;
  try {
    // Unlike a read, a range also finds siblings.
    const reply = await createMemberClient(url).sendRegisterRequest(
      'range',
      { prefix: key, limit: 1 },
      HINT_TIMEOUT_MS,
    );
    return reply.type === 'answered' && reply.answer.entries?.[0]?.key === key;
  } catch {
    return false; // The server may be etcd, which has no registers.
  }
}
