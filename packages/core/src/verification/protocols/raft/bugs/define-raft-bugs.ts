import { createEmptyBugHooks } from '../../store/bug-hooks.ts';
import { ZOO_SEARCH_SETTINGS } from '../../store/searches.ts';
import type { StoreTypes } from '../../store/types.ts';
import { type Bug, type BugDefinition, defineBugs } from '../../zoo/bug.ts';
import type { RaftBugHooks } from '../protocol.ts';
import { generalRaft } from '../searches.ts';

type Change = Partial<RaftBugHooks>;

/** Turns a table of bug definitions into injected bugs for Raft members. */
export function defineRaftBugs(
  table: Readonly<Record<string, BugDefinition<Change, RaftBugHooks, StoreTypes>>>,
): readonly Bug[] {
  const applyChange = (change: Change): RaftBugHooks => ({ ...createEmptyBugHooks(), ...change });
  const createScenario = (bugHooks: RaftBugHooks) => generalRaft({ bugHooks }, ZOO_SEARCH_SETTINGS);
  return defineBugs({ applyChange, createScenario }, table).map(({ change, caughtBy, ...otherFields }) => ({
    ...otherFields,
    change,
    caughtBy: { ...caughtBy, raft: change },
  }));
}
