import { createEmptyBugHooks } from '../../store/sabotage.ts';
import { ZOO_SEARCH_SETTINGS } from '../../store/searches.ts';
import type { StoreTypes } from '../../store/types.ts';
import { type Bug, type BugDefinition, defineBugs } from '../../zoo/bug.ts';
import type { RaftSabotage } from '../protocol.ts';
import { generalRaft } from '../searches.ts';

type Change = Partial<RaftSabotage>;

/** Turns a table of bug definitions into injected bugs for Raft members. */
export function defineRaftBugs(
  table: Readonly<Record<string, BugDefinition<Change, RaftSabotage, StoreTypes>>>,
): readonly Bug[] {
  const breakWith = (change: Change): RaftSabotage => ({ ...createEmptyBugHooks(), ...change });
  const search = (sabotage: RaftSabotage) => generalRaft({ sabotage }, ZOO_SEARCH_SETTINGS);
  return defineBugs({ breakWith, search }, table).map(({ change, caughtBy, ...otherFields }) => ({
    ...otherFields,
    change,
    caughtBy: { ...caughtBy, raft: change },
  }));
}
