/**
 * Two-phase commit as in J. Gray and L. Lamport, "Consensus on Transaction Commit" (2006), §3 and the TLA+ module
 * TwoPhase. There is one transaction manager. Resource managers prepare or abort spontaneously, and messages are never
 * removed from the network.
 */
import type { Model } from '@polder/core/protocols/internal';

type ManagerState = 'working' | 'prepared' | 'committed' | 'aborted';

interface ResourceManager {
  readonly state: ManagerState;
  /** Whether this resource manager has sent "prepared". */
  readonly sentPrepared: boolean;
  /** Whether the transaction manager has received that message. */
  readonly isPreparedReceived: boolean;
}

export interface TwoPhaseState {
  readonly managers: readonly ResourceManager[];
  readonly decision: 'none' | 'commit' | 'abort';
}

export type TwoPhaseAction =
  | { readonly type: 'commit' | 'abort' }
  | {
      readonly type: 'tmReceivePrepared' | 'prepare' | 'chooseToAbort' | 'rmReceiveCommit' | 'rmReceiveAbort';
      readonly manager: number;
    };

export interface TwoPhaseOptions {
  /** The number of resource managers. */
  readonly managers: number;
  /** Symmetry reduction: maps a state to a representative of its symmetry class. */
  readonly symmetry?: (state: TwoPhaseState) => TwoPhaseState;
  /** Injects a bug: the transaction manager commits without having received "prepared" from everyone. */
  readonly commitsEarly?: boolean;
}

export function twoPhaseCommit(options: TwoPhaseOptions): Model<TwoPhaseState, TwoPhaseAction> {
  const initialManager: ResourceManager = { state: 'working', sentPrepared: false, isPreparedReceived: false };
  const areAllInState = (state: TwoPhaseState, expectedState: ManagerState) =>
    state.managers.every((manager) => manager.state === expectedState);
  return {
    initial: () => [{ managers: Array.from({ length: options.managers }, () => initialManager), decision: 'none' }],
    actions: (state) => enabledActions(state, options.commitsEarly === true),
    next,
    encode: ({ managers, decision }) =>
      decision +
      managers.map((each) => each.state[0] + (each.sentPrepared ? 's' : '-') + (each.isPreparedReceived ? 'h' : '-')),
    ...(options.symmetry && { representative: options.symmetry }),
    describe: (action) => ('manager' in action ? `${action.type} ${action.manager}` : action.type),
    always: [
      {
        name: 'consistent',
        sentence: 'one resource manager committed and another aborted',
        holds: ({ managers }) =>
          !(managers.some((each) => each.state === 'committed') && managers.some((each) => each.state === 'aborted')),
      },
    ],
    sometimes: [
      { name: 'all commit', reached: (state) => areAllInState(state, 'committed') },
      { name: 'all abort', reached: (state) => areAllInState(state, 'aborted') },
    ],
    atEnd: [
      {
        name: 'decided',
        sentence: 'nothing more can happen, and some resource manager has neither committed nor aborted',
        holds: ({ managers }) => managers.every((each) => each.state === 'committed' || each.state === 'aborted'),
      },
    ],
  };
}

function enabledActions({ managers, decision }: TwoPhaseState, commitsEarly: boolean): TwoPhaseAction[] {
  const actions: TwoPhaseAction[] = [];
  if (decision === 'none') {
    if (
      managers.every((each) => (commitsEarly ? each.sentPrepared || each.state === 'aborted' : each.isPreparedReceived))
    ) {
      actions.push({ type: 'commit' });
    }
    actions.push({ type: 'abort' });
  }
  managers.forEach((each, manager) => {
    if (decision === 'none' && each.sentPrepared) actions.push({ type: 'tmReceivePrepared', manager });
    if (each.state === 'working') actions.push({ type: 'prepare', manager }, { type: 'chooseToAbort', manager });
    if (decision === 'commit') actions.push({ type: 'rmReceiveCommit', manager });
    if (decision === 'abort') actions.push({ type: 'rmReceiveAbort', manager });
  });
  return actions;
}

function next(state: TwoPhaseState, action: TwoPhaseAction): TwoPhaseState {
  const updateManager = (index: number, changes: Partial<ResourceManager>): TwoPhaseState => ({
    ...state,
    managers: state.managers.map((manager, i) => (i === index ? { ...manager, ...changes } : manager)),
  });
  switch (action.type) {
    case 'commit':
    case 'abort':
      return { ...state, decision: action.type };
    case 'tmReceivePrepared':
      return updateManager(action.manager, { isPreparedReceived: true });
    case 'prepare':
      return updateManager(action.manager, { state: 'prepared', sentPrepared: true });
    case 'chooseToAbort':
    case 'rmReceiveAbort':
      return updateManager(action.manager, { state: 'aborted' });
    case 'rmReceiveCommit':
      return updateManager(action.manager, { state: 'committed' });
  }
}

const rank = ({ state }: ResourceManager) => ['working', 'prepared', 'committed', 'aborted'].indexOf(state);
const sortManagers = (state: TwoPhaseState, order: (manager: ResourceManager) => number): TwoPhaseState => ({
  ...state,
  managers: [...state.managers].sort((a, b) => order(a) - order(b)),
});

/** Sorts resource managers by all their fields, which leaves one representative per symmetry class. */
export function sortByAllFields(state: TwoPhaseState): TwoPhaseState {
  return sortManagers(
    state,
    (manager) => rank(manager) * 4 + (manager.sentPrepared ? 2 : 0) + (manager.isPreparedReceived ? 1 : 0),
  );
}

/**
 * Sorts resource managers by `state` only, as stateright's example does, so a symmetry class may have several
 * representatives.
 */
export function sortByStateOnly(state: TwoPhaseState): TwoPhaseState {
  return sortManagers(state, rank);
}
