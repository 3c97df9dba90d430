/** The effects that permanently stop a Raft or Paxos member. */
import type { Effect } from './replica.ts';

export function stopAsReplacedEffect(member: number, directoryId: number): Effect<never> {
  const message =
    `Member ${member} is registered with a different data directory than ${directoryId}. Restore the registered one. If it is ` +
    'lost, start the member once with "polder serve --replace". With an embedded state machine or database, use membership.remove ' +
    'and membership.add instead. If this is the right directory, start the member without --join.';
  return { type: 'stop', code: 'DirectoryReplaced', message };
}

export function stopAsRemovedEffect(member: number): Effect<never> {
  const message =
    `Member ${member} was permanently removed from the cluster. Delete its data directory. To use this machine again, add it ` +
    'as a new member. If a replacement with the same name has also lost its data, start that replacement with "polder serve --replace".';
  return { type: 'stop', code: 'Removed', message };
}
