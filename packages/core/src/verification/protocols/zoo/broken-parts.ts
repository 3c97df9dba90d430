/** Small wrappers around the components of a member, each of which injects one bug. */

import type { RaftMessage } from '../../../consensus/raft/message.ts';
import type { Effect, Entry, Outbox, ReplicaEvent, ReplicaStatus } from '../../../consensus/replica.ts';
import type { StateMachine } from '../../../consensus/state-machine.ts';
import type { KvRequest, KvResult } from '../../../kv/request.ts';
import type { DiskOperation, World } from '../../../world/world.ts';
import type { RaftBugHooks } from '../raft/protocol.ts';
import type { DiskInterceptor, MemberInfo, BugHooks as StoreBugHooks } from '../store/bug-hooks.ts';
import { intercept, WrappedStateMachine } from '../store/observed.ts';

/** Returns rules under which half of the members count as a majority for the given purpose. */
export function withHalfQuorum<Purpose>(
  { majority }: { readonly majority: (members: number, purpose: Purpose) => number },
  purpose: NoInfer<Purpose>,
) {
  const half = (members: number): number => Math.max(1, Math.floor(members / 2));
  return {
    majority: (members: number, requestedPurpose: Purpose) =>
      requestedPurpose === purpose ? half(members) : majority(members, requestedPurpose),
  };
}

/** Returns functions that change what a member receives or sends, for one protocol's messages. */
export function createWrappers<Message extends { readonly type: string }>() {
  type Hooks = StoreBugHooks<Message, never>;
  type MessageOfType<T extends Message['type']> = Extract<Message, { type: T }>;
  type Send = Extract<Effect<Message>, { type: 'send' }>;
  type EventRewriter = (
    event: ReplicaEvent<Message>,
    status: ReplicaStatus,
    self: MemberInfo,
  ) => readonly ReplicaEvent<Message>[];

  /** Transforms each effect of the replica. `transform` returns null to drop the effect. */
  const mapEffects =
    (transform: (effect: Effect<Message>) => Effect<Message> | null): Hooks['outbox'] =>
    (outbox) => ({
      put: (effect) => {
        const changedEffect = transform(effect);
        if (changedEffect !== null) outbox.put(changedEffect);
      },
    });

  /** Transforms outgoing messages of one type. `transform` returns null to drop a message. */
  const mapOutgoing = <T extends Message['type']>(
    type: T,
    transform: (message: MessageOfType<T>, effect: Send) => Effect<Message> | null,
  ): Hooks['outbox'] =>
    mapEffects((effect) =>
      effect.type === 'send' && effect.message.type === type
        ? transform(effect.message as MessageOfType<T>, effect)
        : effect,
    );

  /** Sends messages of one type immediately, instead of waiting until the preceding writes are durable. */
  const sendBeforeDurable = (type: Message['type']): Hooks['outbox'] =>
    mapOutgoing(type, (_, effect) => ({ ...effect, after: 0 }));

  const rewriteEvents =
    (createRewriter: () => EventRewriter): Hooks['replica'] =>
    (replica, _, self) => {
      const rewrite = createRewriter();
      return intercept(replica, (event, forward) => rewrite(event, replica.status(), self).forEach(forward));
    };

  /** Transforms incoming messages of one type. `transform` returns null to drop a message. */
  const mapIncoming = <T extends Message['type']>(
    type: T,
    transform: (message: MessageOfType<T>, status: ReplicaStatus) => Message | null,
  ): Hooks['replica'] =>
    rewriteEvents(() => (event, status) => {
      if (event.type !== 'receive' || event.message.type !== type) return [event];
      const message = transform(event.message as MessageOfType<T>, status);
      return message === null ? [] : [{ ...event, message }];
    });

  return {
    mapEffects,
    mapOutgoing,
    sendBeforeDurable,
    rewriteEvents,
    mapIncoming,
  };
}

export const { mapEffects, mapOutgoing, sendBeforeDurable, rewriteEvents, mapIncoming } = createWrappers<RaftMessage>();

export type RaftEventRewriter = (
  event: ReplicaEvent<RaftMessage>,
  status: ReplicaStatus,
  self: MemberInfo,
) => readonly ReplicaEvent<RaftMessage>[];

/** Skips some disk operations and reports that they succeeded. */
export function skipDiskOperations(isSkipped: (operation: DiskOperation) => boolean): RaftBugHooks['disk'] {
  return ({ world, onResult }) => {
    const skippedTokens = new Set<number>();
    return {
      world: withDisk(world, (token, operation) => {
        const shouldSkip = isSkipped(operation);
        if (shouldSkip) skippedTokens.add(token);
        // Submit a `list` instead, which has no effect but takes just as long.
        world.disk.submit(token, shouldSkip ? { type: 'list' } : operation);
      }),
      onResult: (token, result) => (skippedTokens.delete(token) ? { type: 'done' } : onResult(token, result)),
    };
  };
}

/** Reports success for failed disk operations of these types. */
export function ignoreDiskErrors(types: readonly DiskOperation['type'][]): RaftBugHooks['disk'] {
  return ({ world, onResult }: DiskInterceptor): DiskInterceptor => {
    const watchedTokens = new Set<number>();
    return {
      world: withDisk(world, (token, operation) => {
        if (types.includes(operation.type)) watchedTokens.add(token);
        world.disk.submit(token, operation);
      }),
      onResult: (token, result) => {
        const isIgnored = watchedTokens.delete(token) && result.type === 'error';
        return isIgnored ? { type: 'done' } : onResult(token, result);
      },
    };
  };
}

function withDisk(world: World, submit: World['disk']['submit']): World {
  return { clock: world.clock, network: world.network, random: world.random, disk: { submit } };
}

/** A state machine that rewrites each entry before applying it. */
export class EntryRewritingStateMachine extends WrappedStateMachine<KvResult, KvRequest, KvResult> {
  readonly #rewrite: (entry: Entry) => Entry;

  constructor(machine: StateMachine<KvResult, KvRequest, KvResult>, rewrite: (entry: Entry) => Entry) {
    super(machine);
    this.#rewrite = rewrite;
  }

  override apply(entry: Entry): KvResult | null {
    return super.apply(this.#rewrite(entry));
  }
}

/**
 * Makes a replica treat each write as durable immediately. The outbox wrapper tracks the sequence number (`mark`) of
 * the latest write.
 */
export function assumeDurable(): Pick<RaftBugHooks, 'outbox' | 'replica'> {
  const latestWriteByOutbox = new WeakMap<Outbox<RaftMessage>, { mark: number }>();
  return {
    outbox: (inner) => {
      const latest = { mark: 0 };
      const outbox: Outbox<RaftMessage> = {
        put: (effect) => {
          if (effect.type === 'persist') latest.mark = effect.mark;
          inner.put(effect);
        },
      };
      latestWriteByOutbox.set(outbox, latest);
      return outbox;
    },
    replica: (replica, outbox) =>
      intercept(replica, (event, forward) => {
        if (event.type === 'persisted') return;
        forward(event);
        const mark = latestWriteByOutbox.get(outbox)?.mark ?? 0;
        if (mark > 0) forward({ type: 'persisted', mark });
      }),
  };
}
