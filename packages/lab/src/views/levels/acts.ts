/** The user's actions in the Consistency view. They are encoded in the address, so a link reproduces them. */
import { LEVELS, type Level } from '@polder/core/registers';

export type Act = { readonly afterUs: number } & (
  | { readonly type: 'write'; readonly member: number; readonly level: Level }
  /** Separates the first `left` replicas from the others. 0 heals the network. */
  | { readonly type: 'cut'; readonly left: number }
);

export interface Plan {
  readonly members: number;
  /** How many replicas a read and a write wait for, in the comparison of quorums. */
  readonly reads: number;
  readonly writes: number;
  /** Each happens `afterUs` after the one before it. */
  readonly acts: readonly Act[];
}

/** An odd number, so that one side of each cut has a majority. */
export const MEMBERS = { min: 3, max: 7, step: 2 } as const;
const ACTS_MAX = 200;
const AFTER_MAX_US = 10_000_000;

/** The default plan: a majority writes a value that the other replicas cannot know. */
export const FIRST: Plan = {
  members: 5,
  reads: 1,
  writes: 3,
  acts: [
    { type: 'cut', left: 2, afterUs: 0 },
    { type: 'write', member: 4, level: 'strong', afterUs: 50_000 },
  ],
};

/** Writes a plan such as `5.1.3~0c2~50000w4strong`. */
export function formatPlan({ members, reads, writes, acts }: Plan): string {
  const texts = acts.map((act) => {
    const what = act.type === 'cut' ? `c${act.left}` : `w${act.member}${act.level}`;
    return `${act.afterUs}${what}`;
  });
  return [`${members}.${reads}.${writes}`, ...texts].join('~');
}

/** Parses a plan from an address. Returns the default plan if it is missing or malformed. */
export function parsePlan(text: string): Plan {
  const [counts = '', ...texts] = text.split('~');
  const [members = 0, reads = 0, writes = 0] = /^\d\.\d\.\d$/.test(counts) ? counts.split('.').map(Number) : [];
  const acts = texts.map((each) => parseAct(each, members));
  const areQuorums = [reads, writes].every((size) => size >= 1 && size <= members);
  const isOdd = members % 2 === 1;
  const isWhole = isOdd && members >= MEMBERS.min && members <= MEMBERS.max && areQuorums && acts.length <= ACTS_MAX;
  return isWhole && acts.every((act) => act !== null) ? { members, reads, writes, acts } : FIRST;
}

function parseAct(text: string, members: number): Act | null {
  const [, after = '', what, number = '', word = ''] = /^(\d{1,8})([cw])(\d)([a-z]*)$/.exec(text) ?? [];
  const [afterUs, target] = [Number(after), Number(number)];
  if (what === undefined || afterUs > AFTER_MAX_US) return null;
  if (what === 'c') return target < members && word === '' ? { type: 'cut', left: target, afterUs } : null;
  const level = LEVELS.find((name) => name === word);
  const isMember = target >= 1 && target <= members;
  return level !== undefined && isMember ? { type: 'write', member: target, level, afterUs } : null;
}

/** Adds an act. The oldest acts of a very long plan are forgotten, which restarts the store before the others. */
export function withAct(plan: Plan, act: Act): Plan {
  return { ...plan, acts: [...plan.acts, act].slice(-ACTS_MAX) };
}
