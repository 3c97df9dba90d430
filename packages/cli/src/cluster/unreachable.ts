import { CommandError, ExitCode } from '../exit-code.ts';
import { polderCommand, shellQuote } from '../shell-command.ts';
import { isSupervisorRunning } from './control.ts';
import { formatStartCommand, type LocalCluster } from './local-cluster.ts';
import type { LocatedCluster } from './locate.ts';
import { explainStatusFailure } from './member-http.ts';

const MAX_REASON_CHARACTERS = 300;

/** The advice for errors caused by a missing quorum. */
export function quorumAdvice(): string {
  return `More than half of the members must be running and connected, and all at the first start. Check: ${polderCommand()} status`;
}

/**
 * Creates the error for a command that reached no member. If `reason` is omitted, the first member is probed to find
 * the cause.
 */
export async function unreachableError(
  { local, members }: LocatedCluster,
  reason?: string,
  options?: ErrorOptions,
): Promise<CommandError> {
  const [first] = members;
  if (first === undefined) return new CommandError(ExitCode.noCluster, 'The cluster has no members.');
  const fullReason = reason ?? (await explainStatusFailure(first.url));
  const isRefused = fullReason.includes('ECONNREFUSED');
  const shortReason = isRefused ? 'connection refused' : fullReason.slice(0, MAX_REASON_CHARACTERS);
  const message = `No member answers at ${members.map(({ url }) => new URL(url).host).join(', ')} (${shortReason}).`;
  // Advice on starting the members is possible only if they belong to a local `polder up`.
  if (!isRefused || local === null) return new CommandError(ExitCode.noCluster, message, options);
  return new CommandError(ExitCode.noCluster, `${message} ${await startAdvice(local, first.name)}`, options);
}

async function startAdvice(local: LocalCluster, member: string): Promise<string> {
  if (!(await isSupervisorRunning(local.file))) return `Start the cluster: ${formatStartCommand(local)}`;
  // `polder up` still runs, so the members were killed, or have failed.
  if (local.file.breakable) return `Start a stopped member: ${polderCommand()} recover ${shellQuote(member)}`;
  return `Check the logs in ${local.directory}, then restart "polder up".`;
}
