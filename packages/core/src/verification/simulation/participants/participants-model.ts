/**
 * Turns participants (user-defined protocol members) into a model for the model checker. A state consists of each member's
 * memory, disk and timers, and the messages in flight.
 */
import { assert, defined, unreachable } from '../../../base/assert.ts';
import { type ExplorationBounds, type ExplorationReport, exploreModel } from '../../explore/exploration.ts';
import type { Model } from '../../explore/model.ts';
import type { Json } from '../protocol.ts';
import type { ClientOperation } from '../workloads/workload.ts';
import type { Message, Participant, ParticipantsOptions, Self, States } from './participant.ts';
import { MAX_DRAWS, PlannedDraws } from './planned-draws.ts';

interface MemberState {
  readonly state: Json;
  /** Names of the timers that are set. Each may be due at any moment. */
  readonly timers: readonly string[];
  /** The durable values, by name. */
  readonly durableValues: { readonly [name: string]: Json };
  /** Values that are being written to the disk, in this order. */
  readonly pendingWrites: readonly (readonly [string, Json])[];
}

interface Envelope {
  readonly from: number;
  readonly to: number;
  readonly message: Message;
}

interface WorldState {
  readonly members: readonly MemberState[];
  /** Messages in flight as sorted JSON strings. The same message may occur more than once. */
  readonly messages: readonly string[];
  /** Number of operations that clients have sent. */
  readonly sentOperationCount: number;
  /** The remaining budgets of timeouts, crashes and duplicates. */
  readonly timeouts: number;
  readonly crashes: number;
  readonly duplicates: number;
}

/**
 * One step of the model. `randomValues` lists the results of the participant's `draw` calls, in order. If
 * `isDuplicated` is set, a copy of the delivered message stays in flight.
 */
type Action = { readonly randomValues: readonly number[] } & (
  | { readonly type: 'deliver'; readonly envelope: string; readonly isDuplicated: boolean }
  | { readonly type: 'timer'; readonly member: number; readonly name: string }
  | { readonly type: 'stored'; readonly member: number }
  | { readonly type: 'clientRequest'; readonly member: number }
  | { readonly type: 'crash' | 'start'; readonly member: number }
);

/** How many values are sampled from a large random range, to see whether the choice affects only timer delays. */
const SAMPLE_COUNT = 16;
/** Random ranges up to this size are tried exhaustively. Larger ranges are only sampled. */
const MAX_EXHAUSTIVE_VALUES = 1_000;
const TOO_MANY_CHOICES_NOTE = 'some combinations of random numbers, because a step draws too many';
/** Default state limit. Without one, a large exploration would end only when memory runs out. */
const MAX_STATES = 1_000_000;

export function exploreParticipants<M extends Message, State>(
  options: ParticipantsOptions<M, State>,
  bounds: ExplorationBounds,
): ExplorationReport {
  const effectiveBounds = { maxStates: MAX_STATES, ...bounds };
  const model = new ParticipantsModel(options, effectiveBounds);
  return exploreModel(model, effectiveBounds, model.omissions);
}

class ParticipantsModel<M extends Message, State> implements Model<WorldState, Action> {
  readonly always: Model<WorldState, Action>['always'];
  /** Notes on the random values that were not tried. */
  readonly omissions = new Set<string>();
  readonly #options: ParticipantsOptions<M, State>;
  readonly #bounds: ExplorationBounds & { readonly maxStates: number };
  readonly #ids: readonly number[];

  constructor(options: ParticipantsOptions<M, State>, bounds: ExplorationBounds & { readonly maxStates: number }) {
    this.#options = options;
    this.#bounds = bounds;
    this.#ids = Array.from({ length: options.members }, (_, i) => i + 1);
    const getStates = (world: WorldState): States<State> => world.members.map(({ state }) => state as State);
    this.always = (options.always ?? []).map(({ name, holds }) => ({
      name,
      sentence: (world) => String(holds(getStates(world))),
      holds: (world) => holds(getStates(world)) === true,
    }));
  }

  initial(): readonly WorldState[] {
    const { timeouts = 2, crashes = 0, duplicates = 0 } = this.#bounds;
    const emptyMember: MemberState = { state: null, timers: [], durableValues: {}, pendingWrites: [] };
    const members = this.#ids.map(() => emptyMember);
    let worlds: WorldState[] = [{ members, messages: [], sentOperationCount: 0, timeouts, crashes, duplicates }];
    for (const member of this.#ids) {
      const startedWorlds = worlds.flatMap((world) => {
        const actions = this.#expandRandomChoices(world, { type: 'start', member, randomValues: [] });
        return actions.map((action) => this.next(world, action));
      });
      worlds = startedWorlds.slice(0, this.#bounds.maxStates);
      if (worlds.length < startedWorlds.length) this.omissions.add(TOO_MANY_CHOICES_NOTE);
    }
    return worlds;
  }

  actions(world: WorldState): readonly Action[] {
    const actions: Action[] = [];
    for (const envelope of new Set(world.messages)) {
      actions.push({ type: 'deliver', envelope, isDuplicated: false, randomValues: [] });
      if (world.duplicates > 0) actions.push({ type: 'deliver', envelope, isDuplicated: true, randomValues: [] });
    }
    for (const member of this.#ids) {
      const { timers, pendingWrites } = getMember(world, member);
      if (world.timeouts > 0)
        for (const name of timers) actions.push({ type: 'timer', member, name, randomValues: [] });
      if (pendingWrites.length > 0) actions.push({ type: 'stored', member, randomValues: [] });
      if (world.crashes > 0) actions.push({ type: 'crash', member, randomValues: [] });
      if (world.sentOperationCount < (this.#bounds.operations?.length ?? 0))
        actions.push({ type: 'clientRequest', member, randomValues: [] });
    }
    return actions.flatMap((action) => this.#expandRandomChoices(world, action));
  }

  next(world: WorldState, action: Action): WorldState {
    return this.#applyAction(world, action, new PlannedDraws(action.randomValues));
  }

  encode(world: WorldState): string {
    return JSON.stringify(world);
  }

  describe(action: Action): string {
    const drawSuffix = action.randomValues.length === 0 ? '' : `, drawing ${action.randomValues.join(', ')}`;
    switch (action.type) {
      case 'deliver': {
        const { from, to, message } = JSON.parse(action.envelope) as Envelope;
        const duplicateSuffix = action.isDuplicated ? ', and will again' : '';
        return `${to} hears from ${from}: ${JSON.stringify(message)}${duplicateSuffix}${drawSuffix}`;
      }
      case 'timer':
        return `${action.member}'s timer "${action.name}" is due${drawSuffix}`;
      case 'stored':
        return `${action.member}'s oldest write is durable${drawSuffix}`;
      case 'clientRequest':
        return `${action.member} is asked by a client${drawSuffix}`;
      case 'crash':
        return `${action.member} crashes, and starts again${drawSuffix}`;
      case 'start':
        return `${action.member} starts${drawSuffix}`;
      default:
        return unreachable(action);
    }
  }

  /** Returns one action for each combination of random numbers that the participant may draw. */
  #expandRandomChoices(world: WorldState, action: Action): Action[] {
    const expanded: Action[] = [];
    const worklist = [action];
    for (let candidate = worklist.pop(); candidate !== undefined; candidate = worklist.pop()) {
      const draws = new PlannedDraws(candidate.randomValues);
      this.#applyAction(world, candidate, draws);
      if (draws.unplannedBound === 0) {
        expanded.push(candidate);
      } else if (
        candidate.randomValues.length === MAX_DRAWS ||
        expanded.length + worklist.length > this.#bounds.maxStates
      ) {
        this.omissions.add(TOO_MANY_CHOICES_NOTE);
      } else {
        const values = this.#pickValues(world, candidate, draws.unplannedBound);
        for (const value of values) worklist.push({ ...candidate, randomValues: [...candidate.randomValues, value] });
      }
    }
    return expanded;
  }

  /** Returns the candidates for a step's next random value, largest first. */
  #pickValues(world: WorldState, action: Action, bound: number): number[] {
    const descendingRange = (count: number): number[] => Array.from({ length: count }, (_, i) => count - 1 - i);
    if (bound <= SAMPLE_COUNT) return descendingRange(bound);
    const samples = descendingRange(SAMPLE_COUNT).map((i) => Math.floor((i * (bound - 1)) / (SAMPLE_COUNT - 1)));
    if (this.#affectsOnlyTimerDelays(world, action, samples)) return [0];
    if (bound <= MAX_EXHAUSTIVE_VALUES) return descendingRange(bound);
    this.omissions.add(
      `draw(${bound}): ${SAMPLE_COUNT} of its values were tried, because it affects more than timer delays`,
    );
    return samples;
  }

  /** Whether these candidates for the next random value affect only timer delays, which the model ignores. */
  #affectsOnlyTimerDelays(world: WorldState, action: Action, values: readonly number[]): boolean {
    return (['min', 'max'] as const).every((fallback) => {
      const delays = new Set<string>();
      const states = new Set<string>();
      for (const value of values) {
        const draws = new PlannedDraws([...action.randomValues, value], fallback);
        states.add(JSON.stringify(this.#applyAction(world, action, draws)));
        delays.add(draws.timerDelaysUs.join());
      }
      return states.size === 1 && delays.size === values.length;
    });
  }

  #applyAction(world: WorldState, action: Action, draws: PlannedDraws): WorldState {
    const step = (state: WorldState, member: number, callback: (participant: Participant<M>) => void): WorldState =>
      this.#runCallback(state, member, callback, draws);
    switch (action.type) {
      case 'deliver': {
        const { from, to, message } = JSON.parse(action.envelope) as Envelope;
        const nextWorld = action.isDuplicated
          ? { ...world, duplicates: world.duplicates - 1 }
          : withoutMessage(world, action.envelope);
        return step(nextWorld, to, (participant) => participant.onMessage(from, message as M));
      }
      case 'timer': {
        const { member, name } = action;
        const timers = getMember(world, member).timers.filter((timer) => timer !== name);
        const nextWorld = withMember({ ...world, timeouts: world.timeouts - 1 }, member, { timers });
        return step(nextWorld, member, (participant) => participant.onTimer?.(name));
      }
      case 'stored': {
        const { member } = action;
        const { durableValues, pendingWrites } = getMember(world, member);
        const [name, value] = defined(pendingWrites[0], 'a disk write is pending');
        const nextWorld = withMember(world, member, {
          durableValues: { ...durableValues, [name]: value },
          pendingWrites: pendingWrites.slice(1),
        });
        return step(nextWorld, member, (participant) => participant.onStored?.(name));
      }
      case 'clientRequest': {
        const operation: ClientOperation = defined(
          this.#bounds.operations?.[world.sentOperationCount],
          'a client operation remains',
        );
        const nextWorld = { ...world, sentOperationCount: world.sentOperationCount + 1 };
        return step(nextWorld, action.member, (participant) =>
          participant.onOperation(nextWorld.sentOperationCount, operation),
        );
      }
      case 'crash':
        return this.#start({ ...world, crashes: world.crashes - 1 }, action.member, draws);
      case 'start':
        return this.#start(world, action.member, draws);
      default:
        return unreachable(action);
    }
  }

  /** Starts a member. Values that were still being written are lost. */
  #start(world: WorldState, member: number, draws: PlannedDraws): WorldState {
    const resetWorld = withMember(world, member, { state: null, timers: [], pendingWrites: [] });
    const { durableValues } = getMember(world, member);
    return this.#runCallback(resetWorld, member, (participant) => participant.onStart(durableValues), draws, true);
  }

  #runCallback(
    world: WorldState,
    member: number,
    callback: (participant: Participant<M>) => void,
    draws: PlannedDraws,
    isStart = false,
  ): WorldState {
    const memberState = getMember(world, member);
    const timers = new Set(memberState.timers);
    const pendingWrites = [...memberState.pendingWrites];
    const messages = [...world.messages];
    const self = this.#createSelf(member, { timers, pendingWrites, messages, draws });
    const participant = this.#options.create(self);
    if (!isStart) participant.state = JSON.parse(JSON.stringify(memberState.state));
    draws.run(() => callback(participant));
    const state: Json = JSON.parse(JSON.stringify(participant.state));
    const nextWorld = withMember(world, member, { state, timers: [...timers].sort(), pendingWrites });
    return { ...nextWorld, messages: messages.sort() };
  }

  #createSelf(
    member: number,
    effects: {
      readonly timers: Set<string>;
      readonly pendingWrites: (readonly [string, Json])[];
      readonly messages: string[];
      readonly draws: PlannedDraws;
    },
  ): Self<M> {
    const send = (to: number, message: M): void => {
      assert(to !== member, 'a member does not send to itself');
      effects.messages.push(JSON.stringify({ from: member, to, message }));
    };
    return {
      member,
      members: this.#ids,
      send,
      broadcast: (message) => {
        for (const to of this.#ids) if (to !== member) send(to, message);
      },
      setTimer: (name, afterUs) => {
        effects.timers.add(name);
        effects.draws.timerDelaysUs.push(afterUs);
      },
      cancelTimer: (name) => effects.timers.delete(name),
      // Explorations do not check responses to clients.
      answer: () => {},
      ok: () => {},
      fail: () => {},
      store: (name, value) => effects.pendingWrites.push([name, value]),
      draw: (bound) => effects.draws.next(bound),
      // The model has no time: any timer may fire at any moment, and clocks stay at 0. So a protocol that depends on
      // clocks is not fully explored.
      nowUs: () => 0,
      wallMs: () => 0,
    };
  }
}

function getMember(world: WorldState, member: number): MemberState {
  return defined(world.members[member - 1], 'a member has an id from 1 to n');
}

function withMember(world: WorldState, member: number, change: Partial<MemberState>): WorldState {
  const members = world.members.map((each, i) => (i === member - 1 ? { ...each, ...change } : each));
  return { ...world, members };
}

function withoutMessage(world: WorldState, envelope: string): WorldState {
  const index = world.messages.indexOf(envelope);
  return { ...world, messages: world.messages.filter((_, i) => i !== index) };
}
