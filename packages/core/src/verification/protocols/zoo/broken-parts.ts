/** Small wrappers around the components of a member, each of which injects one bug. */

import type { RaftMessage } from '../../../consensus/raft/message.ts';
import type { Effect, Entry, Outbox, ReplicaEvent, ReplicaStatus } from '../../../consensus/replica.ts';
import type { StateMachine } from '../../../consensus/state-machine.ts';
import type { KvRequest, KvResult } from '../../../kv/index.ts';
import type { DiskOperation, World } from '../../../world/world.ts';
import type { RaftSabotage } from '../raft/protocol.ts';
import { intercept, WrappedStateMachine } from '../store/observed.ts';
import type { DiskPath, SabotagedMember, Sabotage as StoreSabotage } from '../store/sabotage.ts';

/** Returns rules that accept half of the members as a majority, for one purpose. */
export function halfIsEnough<Purpose>(
  { majority }: { readonly majority: (members: number, purpose: Purpose) => number },
  purpose: NoInfer<Purpose>,
) {
  const half = (members: number): number => Math.max(1, Math.floor(members / 2));
  return {
    majority: (members: number, asked: Purpose) => (asked === purpose ? half(members) : majority(members, asked)),
  };
}

/** Returns functions that change what a member receives or sends, for one protocol's messages. */
export function createWrappers<Message extends { readonly type: string }>() {
  type Parts = StoreSabotage<Message, never>;
  type OneOf<T extends Message['type']> = Extract<Message, { type: T }>;
  type Send = Extract<Effect<Message>, { type: 'send' }>;
  type Rewriting = (
    event: ReplicaEvent<Message>,
    status: ReplicaStatus,
    self: SabotagedMember,
  ) => readonly ReplicaEvent<Message>[];

  /** Changes each effect of the replica. The function returns null to drop it. */
  const effects =
    (change: (effect: Effect<Message>) => Effect<Message> | null): Parts['outbox'] =>
    (outbox) => ({
      put: (effect) => {
        const changed = change(effect);
        if (changed !== null) outbox.put(changed);
      },
    });

  /** Changes messages of one type when they leave. The function returns null to drop one. */
  const sent = <T extends Message['type']>(
    type: T,
    change: (message: OneOf<T>, effect: Send) => Effect<Message> | null,
  ): Parts['outbox'] =>
    effects((effect) =>
      effect.type === 'send' && effect.message.type === type ? change(effect.message as OneOf<T>, effect) : effect,
    );

  /** Sends messages of one type immediately, although they should wait for the disk. */
  const withoutMark = (type: Message['type']): Parts['outbox'] => sent(type, (_, effect) => ({ ...effect, after: 0 }));

  const events =
    (make: () => Rewriting): Parts['replica'] =>
    (replica, _, self) => {
      const rewrite = make();
      return intercept(replica, (event, pass) => rewrite(event, replica.status(), self).forEach(pass));
    };

  /** Changes messages of one type when they arrive. The function returns null to drop one. */
  const received = <T extends Message['type']>(
    type: T,
    change: (message: OneOf<T>, status: ReplicaStatus) => Message | null,
  ): Parts['replica'] =>
    events(() => (event, status) => {
      if (event.type !== 'receive' || event.message.type !== type) return [event];
      const message = change(event.message as OneOf<T>, status);
      return message === null ? [] : [{ ...event, message }];
    });

  return { effects, sent, withoutMark, events, received };
}

export const { effects, sent, withoutMark, events, received } = createWrappers<RaftMessage>();

export type Rewrite = (
  event: ReplicaEvent<RaftMessage>,
  status: ReplicaStatus,
  self: SabotagedMember,
) => readonly ReplicaEvent<RaftMessage>[];

/** Skips some disk operations and reports that they succeeded. */
export function skipping(isSkipped: (operation: DiskOperation) => boolean): RaftSabotage['disk'] {
  return ({ world, onResult }) => {
    const skipped = new Set<number>();
    return {
      world: withDisk(world, (token, operation) => {
        const skips = isSkipped(operation);
        if (skips) skipped.add(token);
        // A `list` has no effect and takes just as long.
        world.disk.submit(token, skips ? { type: 'list' } : operation);
      }),
      onResult: (token, result) => (skipped.delete(token) ? { type: 'done' } : onResult(token, result)),
    };
  };
}

/** Reports success for failed disk operations of these types. */
export function ignoringErrors(types: readonly DiskOperation['type'][]): RaftSabotage['disk'] {
  return ({ world, onResult }: DiskPath): DiskPath => {
    const watched = new Set<number>();
    return {
      world: withDisk(world, (token, operation) => {
        if (types.includes(operation.type)) watched.add(token);
        world.disk.submit(token, operation);
      }),
      onResult: (token, result) => {
        const ignored = watched.delete(token) && result.type === 'error';
        return ignored ? { type: 'done' } : onResult(token, result);
      },
    };
  };
}

function withDisk(world: World, submit: World['disk']['submit']): World {
  return { clock: world.clock, network: world.network, random: world.random, disk: { submit } };
}

/** A state machine that rewrites each entry before applying it. */
export class RewrittenStateMachine extends WrappedStateMachine<KvResult, KvRequest, KvResult> {
  readonly #rewrite: (entry: Entry) => Entry;

  constructor(machine: StateMachine<KvResult, KvRequest, KvResult>, rewrite: (entry: Entry) => Entry) {
    super(machine);
    this.#rewrite = rewrite;
  }

  override apply(entry: Entry): KvResult | null {
    return super.apply(this.#rewrite(entry));
  }
}

/** Makes a replica treat each write as durable immediately. The outbox records what was written. */
export function assumeDurable(): Pick<RaftSabotage, 'outbox' | 'replica'> {
  const written = new WeakMap<Outbox<RaftMessage>, { mark: number }>();
  return {
    outbox: (inner) => {
      const seen = { mark: 0 };
      const outbox: Outbox<RaftMessage> = {
        put: (effect) => {
          if (effect.type === 'persist') seen.mark = effect.mark;
          inner.put(effect);
        },
      };
      written.set(outbox, seen);
      return outbox;
    },
    replica: (replica, outbox) =>
      intercept(replica, (event, pass) => {
        if (event.type === 'persisted') return;
        pass(event);
        const mark = written.get(outbox)?.mark ?? 0;
        if (mark > 0) pass({ type: 'persisted', mark });
      }),
  };
}
