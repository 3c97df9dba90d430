import { ClientError, type MembershipRequest, type Reply } from '@polder/client/polder';
import { createMemberClient } from '../cluster/clients.ts';
import type { LocatedCluster } from '../cluster/locate.ts';
import { rankMemberUrls } from '../cluster/probe.ts';
import { quorumAdvice, unreachableError } from '../cluster/unreachable.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import { polderCommand } from '../shell-command.ts';

/** Members reject a longer time limit. */
const MAX_REQUEST_TIMEOUT_MS = 60_000;

/** The cluster rejected the request, so its membership is unchanged. */
export class MembershipRejection extends CommandError {
  readonly code: string;

  constructor(code: string, message: string) {
    super(ExitCode.failure, message);
    this.code = code;
  }
}

/**
 * Sends the request to the leader first. Fails over to another member only if the request was definitely not applied.
 * Throws a `MembershipRejection`, an `UnknownMembershipOutcome`, or a `CommandError` if no member responds.
 */
export async function sendMembershipRequest(
  cluster: LocatedCluster,
  request: MembershipRequest,
  timeoutMs: number,
): Promise<number> {
  let lastError: string | undefined;
  for (const url of await rankMemberUrls(cluster)) {
    let reply: Reply<number>;
    try {
      reply = await createMemberClient(url).changeMembership(request, Math.min(timeoutMs, MAX_REQUEST_TIMEOUT_MS));
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      lastError = error.message;
      if (error.outcome === 'notApplied') continue;
      throw new UnknownMembershipOutcome(error.code === 'Unknown' ? lastError : `No answer (${lastError})`);
    }
    if (reply.type === 'answered') return reply.answer;
    const { code, outcome, message } = reply.refusal;
    // Do not fail over: members that know of a leader are tried first, so the remaining ones have no leader either.
    if (code === 'NoLeader')
      throw new MembershipRejection(code, `No leader, so nothing was changed. ${quorumAdvice()}`);
    throw outcome === 'unknown' ? new UnknownMembershipOutcome(message) : new MembershipRejection(code, message);
  }
  throw await unreachableError(cluster, lastError);
}

export class UnknownMembershipOutcome extends CommandError {
  constructor(reason: string) {
    super(
      ExitCode.unknown,
      `${reason.replace(/\.$/, '')}. The change may have been made, or may be made later. Check: ${polderCommand()} member list`,
    );
  }
}
