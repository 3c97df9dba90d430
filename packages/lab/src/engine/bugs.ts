/** Looks up a bug in the zoo (the collection of injected bugs). The bug must be injectable into any Raft cluster. */
import { BUGS, createEmptyBugHooks } from '@polder/core/protocols/internal';
import type { Instrumentation } from './engine.ts';

export function findRaftBug(id: string): Instrumentation['bug'] {
  const detection = BUGS.find((bug) => bug.id === id)?.caughtBy;
  if (detection !== undefined && 'raft' in detection) return { ...createEmptyBugHooks(), ...detection.raft };
  throw new Error(`The page cannot inject the bug "${id}". Choose a zoo bug that applies to Raft members.`);
}
