/** What all clusters of this folder share. Their members run in this process. */

/** Long enough that a busy machine causes no election. */
export const TIMING = { electionTimeoutUs: 2_000_000, proposalTimeoutUs: 60_000_000 };
export const PATIENT = { timeoutMs: 60_000 };

export type Members<Member> = readonly [Member, ...Member[]] & AsyncDisposable;

/** Starts a member for each name. Disposing of the result closes them, and so does a failure to start one. */
export async function startAll<Member extends { close(options: { graceful: boolean }): Promise<void> }>(
  names: readonly string[],
  start: (name: string) => Promise<Member>,
): Promise<Members<Member>> {
  const results = await Promise.allSettled(names.map(start));
  const members: Member[] = results.flatMap((result) => (result.status === 'fulfilled' ? [result.value] : []));
  const close = async () => void (await Promise.all(members.map((member) => member.close({ graceful: false }))));
  const failure = results.find((result) => result.status === 'rejected');
  if (failure === undefined) return Object.assign(members as [Member, ...Member[]], { [Symbol.asyncDispose]: close });
  await close();
  throw failure.reason;
}
