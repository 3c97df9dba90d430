/**
 * Turns a system of replicas into a model. Its actions are everything that the driver, the network, the disks and the
 * timers could do next.
 */
import { assert, defined, unreachable } from '../../base/assert.ts';
import { Facts } from './facts.ts';
import { type LocalEvent, LocalStates } from './local-states.ts';
import type { Goal, Model, Property } from './model.ts';
import type { ExplorableSystem, SystemBounds, SystemView } from './system.ts';

const BUDGETS = ['timeouts', 'proposals', 'crashes', 'duplicates', 'drops'] as const;
const NO_ENVELOPE = -1;

type Budget = (typeof BUDGETS)[number];

/**
 * The state of the whole system, in terms of interned ids (see `LocalStates` and `Facts`). A fact is a past event that
 * invariants need. An envelope is a message with its sender and receiver.
 */
export interface SystemState {
  /** The local state of each member, in the order of the system's members. */
  readonly members: readonly number[];
  /** The id of the set of facts recorded so far. */
  readonly facts: number;
  /** The envelopes in flight, in ascending order. The same envelope may occur more than once. */
  readonly network: readonly number[];
  /** The number of timeouts, crashes and so on along the path to this state. `SystemBounds` sets a budget for each. */
  readonly spent: Readonly<Record<Budget, number>>;
  /**
   * The number of members that have acted or received a message so far. Symmetry reduction uses it to decide who may
   * act next. Without symmetry, it is always the cluster size.
   */
  readonly touched: number;
}

/** Something that can happen next in the system. */
export type SystemAction =
  /** `member` is a zero-based index into the system's members. */
  | { readonly type: 'timeout' | 'persist' | 'crash' | 'propose'; readonly member: number }
  | { readonly type: 'deliver' | 'duplicate' | 'drop'; readonly envelope: number };

const BUDGET_BY_ACTION: Readonly<Record<SystemAction['type'], Budget | null>> = {
  timeout: 'timeouts',
  persist: null,
  crash: 'crashes',
  propose: 'proposals',
  deliver: null,
  duplicate: 'duplicates',
  drop: 'drops',
};

/** The model of a system of replicas, for `explore`. */
export class SystemModel<Message> implements Model<SystemState, SystemAction> {
  readonly always: readonly Property<SystemState>[];
  readonly sometimes: readonly Goal<SystemState>[];
  readonly #system: ExplorableSystem<Message>;
  readonly #bounds: SystemBounds;
  readonly #localStates: LocalStates<Message>;
  readonly #facts = new Facts();
  #cachedView: { readonly state: SystemState; readonly view: SystemView } | null = null;

  constructor(system: ExplorableSystem<Message>, bounds: SystemBounds) {
    assert(system.members.length > 0, 'a system has members');
    this.#system = system;
    this.#bounds = bounds;
    this.#localStates = new LocalStates(system, bounds);
    this.always = [ASSERTIONS, ...system.always].map(({ name, sentence, holds }) => ({
      name,
      sentence: typeof sentence === 'string' ? sentence : (state) => sentence(this.view(state)),
      holds: (state) => holds(this.view(state)),
    }));
    this.sometimes = system.sometimes.map(({ name, reached }) => ({
      name,
      reached: (state) => reached(this.view(state)),
    }));
  }

  /** Number of distinct local states and local steps computed so far. */
  get computed(): { readonly locals: number; readonly steps: number } {
    return { locals: this.#localStates.size, steps: this.#localStates.stepCount };
  }

  view(state: SystemState): SystemView {
    if (this.#cachedView?.state === state) return this.#cachedView.view;
    const members = state.members.map((localId) => this.#localStates.view(localId));
    const view = { members, facts: this.#facts.get(state.facts) };
    this.#cachedView = { state, view };
    return view;
  }

  initial(): readonly SystemState[] {
    const { members, symmetric } = this.#system;
    const steps = members.map((member) => this.#localStates.start(member));
    const localIds = steps.map((step) => step.localId);
    const network = steps.flatMap((step) => step.sentEnvelopes).sort((a, b) => a - b);
    const facts = localIds.reduce((set, local) => this.#facts.extend(set, local, this.#localStates.view(local)), 0);
    const spent = { timeouts: 0, proposals: 0, crashes: 0, duplicates: 0, drops: 0 };
    return [{ members: localIds, facts, network, spent, touched: symmetric ? 0 : members.length }];
  }

  actions({ members, network, spent, touched }: SystemState): readonly SystemAction[] {
    const actions: SystemAction[] = [];
    const hasBudget = (budget: Budget) => spent[budget] < this.#bounds[budget];
    const [canTimeOut, canCrash, canPropose] = [hasBudget('timeouts'), hasBudget('crashes'), hasBudget('proposals')];
    // Symmetry reduction: among the members that have not acted yet, only the first may act (see
    // `ExplorableSystem.symmetric`).
    for (let member = 0; member < members.length && member <= touched; member++) {
      const localId = defined(members[member], 'a member has a local state');
      if (canTimeOut) actions.push({ type: 'timeout', member });
      if (this.#localStates.hasPendingWrites(localId)) actions.push({ type: 'persist', member });
      if (canCrash) actions.push({ type: 'crash', member });
      if (canPropose && this.#acceptsProposals(localId)) actions.push({ type: 'propose', member });
    }
    const [canDuplicate, canDrop] = [hasBudget('duplicates'), hasBudget('drops')];
    for (let i = 0; i < network.length; i++) {
      const envelope = defined(network[i], 'the envelope is in flight');
      if (envelope === network[i - 1] || this.#localStates.receiverIndex(envelope) > touched) continue;
      actions.push({ type: 'deliver', envelope });
      if (canDuplicate) actions.push({ type: 'duplicate', envelope });
      if (canDrop) actions.push({ type: 'drop', envelope });
    }
    return actions;
  }

  next(state: SystemState, action: SystemAction): SystemState | null {
    const budget = BUDGET_BY_ACTION[action.type];
    const spent = budget === null ? state.spent : { ...state.spent, [budget]: state.spent[budget] + 1 };
    const member = 'member' in action ? action.member : this.#localStates.receiverIndex(action.envelope);
    const touched = Math.max(state.touched, member + 1);
    const consumedEnvelope = action.type === 'deliver' || action.type === 'drop' ? action.envelope : NO_ENVELOPE;
    if (action.type === 'drop') {
      return { ...state, network: this.#nextNetwork(state, state.members, consumedEnvelope, []), spent, touched };
    }
    const previousId = defined(state.members[member], 'a member has a local state');
    const { localId, sentEnvelopes } = this.#localStates.step(previousId, this.#toEvent(state, action));
    // Skip a delivery that has no effect in this state. The message stays in flight and may arrive later, so no
    // behaviour is missed.
    if (localId === previousId && sentEnvelopes.length === 0) return null;
    const members =
      localId === previousId ? state.members : state.members.map((each, i) => (i === member ? localId : each));
    return {
      members,
      facts:
        localId === previousId
          ? state.facts
          : this.#facts.extend(state.facts, localId, this.#localStates.view(localId)),
      network: this.#nextNetwork(state, members, consumedEnvelope, sentEnvelopes),
      spent,
      touched,
    };
  }

  /**
   * Returns the envelopes in flight after removing `consumedEnvelope` and adding `sentEnvelopes`, in ascending order.
   * Messages that their receivers will always ignore are dropped.
   */
  #nextNetwork(
    from: SystemState,
    members: readonly number[],
    consumedEnvelope: number,
    sentEnvelopes: readonly number[],
  ): number[] {
    const network: number[] = [];
    let toRemove = consumedEnvelope;
    for (const envelope of from.network) {
      const receiver = this.#localStates.receiverIndex(envelope);
      const [previousReceiverState, receiverState] = [
        from.members[receiver],
        defined(members[receiver], 'a receiver is a member'),
      ];
      if (envelope === toRemove) toRemove = NO_ENVELOPE;
      else if (previousReceiverState === receiverState || !this.#localStates.ignores(receiverState, envelope))
        network.push(envelope);
    }
    for (const envelope of sentEnvelopes) {
      const receiverState = defined(members[this.#localStates.receiverIndex(envelope)], 'a receiver is a member');
      if (!this.#localStates.ignores(receiverState, envelope)) network.push(envelope);
    }
    return sentEnvelopes.length > 0 ? network.sort((a, b) => a - b) : network;
  }

  encode({ members, facts, network, spent, touched }: SystemState): number[] {
    const encoding = [...members, facts, touched];
    for (const budget of BUDGETS) encoding.push(spent[budget]);
    for (const envelope of network) encoding.push(envelope);
    return encoding;
  }

  describe(action: SystemAction): string {
    const name = (member: number) => `member ${this.#system.members[member]}`;
    switch (action.type) {
      case 'timeout':
        return `${name(action.member)} times out`;
      case 'persist':
        return `${name(action.member)}'s records become durable`;
      case 'crash':
        return `${name(action.member)} crashes and starts again`;
      case 'propose':
        return `a command is proposed to ${name(action.member)}`;
      case 'deliver':
      case 'duplicate':
      case 'drop': {
        const { from, to, message } = this.#localStates.envelope(action.envelope);
        const suffix = { deliver: '', duplicate: ', and stays in flight', drop: ', and is lost' }[action.type];
        return `${from} → ${to}: ${this.#system.describe(message)}${suffix}`;
      }
      default:
        return unreachable(action);
    }
  }

  #toEvent(state: SystemState, action: SystemAction): LocalEvent {
    if ('envelope' in action) return { type: 'deliver', envelope: action.envelope };
    // Proposals are numbered along the whole path, so that every command is different.
    if (action.type === 'propose') return { type: 'propose', id: state.spent.proposals + 1 };
    return { type: action.type };
  }

  #acceptsProposals(localId: number): boolean {
    return this.#system.takesProposals?.(this.#localStates.view(localId).status) ?? true;
  }
}

const ASSERTIONS: Property<SystemView> = {
  name: 'Assertions',
  sentence: ({ members }) =>
    members
      .filter((member) => member.failure !== null)
      .map(({ member, failure }) => `member ${member} failed an assertion: ${failure}`)
      .join('; '),
  holds: ({ members }) => members.every((member) => member.failure === null),
};
