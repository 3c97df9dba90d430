/** How a client of a test cluster finds its member, through crashes and changes of the leader. */
import { type EventEmitter, once } from 'node:events';
import { OperationError } from '../../base/errors.ts';
import type { WatchedEvent } from '../../store/watched-events.ts';
import type { Member } from './member.ts';

export interface Target<Hosted> {
  /** Whether the client may change its member. */
  readonly failsOver: boolean;
  /** Throws `NoLeader` while there is none. */
  running(): Hosted;
  /** The member's latest incarnation, even if it is down. */
  latest(): Hosted;
  isDown(): boolean;
  /** Emits `change` whenever the other functions may have a new result. */
  readonly events: EventEmitter;
}

/** The stop of a member must not look like the end of its client, which outlives it. */
export function rethrowAsOutage(error: unknown): never {
  if (!(error instanceof OperationError) || error.code !== 'Stopped') throw error;
  const code = error.outcome === 'unknown' ? 'Unknown' : 'NoLeader';
  throw new OperationError(code, error.outcome, 'The member has stopped. Recover it, or ask another.');
}

type WatchInput = Parameters<Member['watch']>;

/** A watch that goes on at the next member or incarnation, after the last revision that it has delivered. */
export function watchThroughChanges(
  target: Target<Member>,
  keys: WatchInput[0],
  options: WatchInput[1] = {},
): AsyncIterable<WatchedEvent> {
  let fromRevision = options.fromRevision || target.running().status().revision + 1;
  return (async function* () {
    let stoppedMember: Member | null = null;
    for (;;) {
      while (target.isDown() || target.latest() === stoppedMember) await once(target.events, 'change', options);
      const member = target.latest();
      const leave = new AbortController();
      const onChange = (): void => void (target.latest() === member || leave.abort());
      target.events.on('change', onChange);
      try {
        const signal = AbortSignal.any([leave.signal, ...(options.signal === undefined ? [] : [options.signal])]);
        const revisionEvents: WatchedEvent[] = [];
        for await (const event of member.watch(keys, { ...options, fromRevision, signal })) {
          revisionEvents.push(event);
          if (!event.isLast) continue;
          fromRevision = event.revision + 1;
          yield* revisionEvents.splice(0);
        }
      } catch (error) {
        if (error instanceof OperationError && error.code === 'Stopped') stoppedMember = member;
        else if (!leave.signal.aborted) throw error;
      } finally {
        target.events.off('change', onChange);
      }
    }
  })();
}
