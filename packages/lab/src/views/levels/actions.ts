/** The user's actions in the Consistency view. They are encoded in the URL, so a link reproduces them. */
import { LEVELS, type Level } from '@polder/core/registers';

export type Action = { readonly afterUs: number } & (
  | { readonly type: 'write'; readonly member: number; readonly level: Level }
  /** Partitions the network. Replicas 1 to `left` form one side. If `left` is 0, the partition heals. */
  | { readonly type: 'cut'; readonly left: number }
);

export interface Plan {
  readonly members: number;
  /** The read and write quorum sizes (R and W) selected in the quorum comparison panel. */
  readonly reads: number;
  readonly writes: number;
  /** Each action happens `afterUs` after the previous one. */
  readonly actions: readonly Action[];
}

/** The cluster size is odd, so that one side of a network partition always has a majority. */
export const CLUSTER_SIZE_RANGE = { min: 3, max: 7, step: 2 } as const;
const MAX_ACTIONS = 200;
const MAX_DELAY_US = 10_000_000;

/** The default plan: during a partition, the majority writes a value that the minority cannot see. */
export const DEFAULT_PLAN: Plan = {
  members: 5,
  reads: 1,
  writes: 3,
  actions: [
    { type: 'cut', left: 2, afterUs: 0 },
    { type: 'write', member: 4, level: 'strong', afterUs: 50_000 },
  ],
};

/** Formats a plan, such as `5.1.3~0c2~50000w4strong`. */
export function formatPlan({ members, reads, writes, actions }: Plan): string {
  const encodedActions = actions.map((action) => {
    const actionCode = action.type === 'cut' ? `c${action.left}` : `w${action.member}${action.level}`;
    return `${action.afterUs}${actionCode}`;
  });
  return [`${members}.${reads}.${writes}`, ...encodedActions].join('~');
}

/** Parses a plan from a URL. Returns the default plan if it is missing or malformed. */
export function parsePlan(text: string): Plan {
  const [counts = '', ...encodedActions] = text.split('~');
  const [members = 0, reads = 0, writes = 0] = /^\d\.\d\.\d$/.test(counts) ? counts.split('.').map(Number) : [];
  const actions = encodedActions.map((each) => parseAction(each, members));
  const areQuorumsValid = [reads, writes].every((size) => size >= 1 && size <= members);
  const isOdd = members % 2 === 1;
  const isValid =
    isOdd &&
    members >= CLUSTER_SIZE_RANGE.min &&
    members <= CLUSTER_SIZE_RANGE.max &&
    areQuorumsValid &&
    actions.length <= MAX_ACTIONS;
  return isValid && actions.every((action) => action !== null) ? { members, reads, writes, actions } : DEFAULT_PLAN;
}

function parseAction(text: string, members: number): Action | null {
  const [, delayText = '', actionCode, targetText = '', levelText = ''] =
    /^(\d{1,8})([cw])(\d)([a-z]*)$/.exec(text) ?? [];
  const [afterUs, target] = [Number(delayText), Number(targetText)];
  if (actionCode === undefined || afterUs > MAX_DELAY_US) return null;
  if (actionCode === 'c') return target < members && levelText === '' ? { type: 'cut', left: target, afterUs } : null;
  const level = LEVELS.find((name) => name === levelText);
  const isMember = target >= 1 && target <= members;
  return level !== undefined && isMember ? { type: 'write', member: target, level, afterUs } : null;
}

/** Appends an action. A very long plan drops its oldest actions, and the rest replay on a fresh store. */
export function withAction(plan: Plan, action: Action): Plan {
  return { ...plan, actions: [...plan.actions, action].slice(-MAX_ACTIONS) };
}
