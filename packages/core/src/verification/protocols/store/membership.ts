/**
 * Membership changes of a simulated cluster. A fault source requests an abstract step, such as `grow`, and the leader
 * turns it into concrete changes to its current configuration.
 */

import { AssertionError, assert, unreachable } from '../../../base/assert.ts';
import { findConfiguredMember, isUnclaimed, RESERVED_FOR_VOTER } from '../../../consensus/configuration.ts';
import type { Configuration, MembershipChange } from '../../../consensus/replica.ts';
import type { FaultSource } from '../../simulation/faults/source.ts';
import { createFaultSource, planImmediately } from '../../simulation/faults/source.ts';
import type { Control } from '../../simulation/protocol.ts';

const RANDOM_STEPS = ['grow', 'learn', 'learn', 'exchange', 'exchange', 'shrink', 'demote'] as const;

/**
 * An abstract membership change:
 * - `learn` adds a learner, and `grow` promotes a learner (or adds one if there is none).
 * - `shrink` removes a voter, `demote` turns a voter into a learner, and `exchange` replaces voters with the learners.
 * - `join` advances a joining member, and `walk` advances the membership walk (see `WALK_VOTERS`).
 * - `exactly` makes the changes that the command lists.
 */
export type MembershipStep = (typeof RANDOM_STEPS)[number] | 'join' | 'walk' | 'exactly';

/**
 * The "membership walk" is a fixed sequence of changes: the cluster grows to this number of voters, replaces all of
 * them, and shrinks to one.
 */
const WALK_VOTERS = 5;

/** The spare members, which wait to be added to the cluster. */
export interface Spares {
  /**
   * The highest member ID. IDs from the configuration's `nextMember` up to `lastId` belong to spares that have not been
   * added yet.
   */
  readonly lastId: number;
  /** Returns the ID of a member's data directory. */
  readonly directoryOf: (member: number) => number;
}

/** Asks the leader for a random membership change. The details depend on the members at that time. */
export function membershipChange(): FaultSource {
  return createFaultSource('membership change', 8, (context, randomBelow) => {
    const leader = context.leader();
    const step = RANDOM_STEPS[randomBelow(RANDOM_STEPS.length)] ?? 'grow';
    const randomValue = randomBelow(1 << 16);
    return leader === 0
      ? []
      : planImmediately({ type: 'control', member: leader, command: membershipCommand(step, randomValue) });
  });
}

/**
 * Asks the leader for the next step of the membership walk: grow from one member to five, replace all five, and shrink
 * to one.
 */
export function membershipWalk(): FaultSource {
  return createFaultSource('membership walk', 12, (context) => {
    const leader = context.leader();
    return leader === 0
      ? []
      : planImmediately({ type: 'control', member: leader, command: membershipCommand('walk', 0) });
  });
}

function membershipCommand(step: MembershipStep, randomValue: number): Control {
  return { type: 'changeMembership', step, pick: randomValue };
}

/** Returns the changes for a step, or none if the step does not apply to this configuration. */
export function planChanges(configuration: Configuration, command: Control, spares: Spares): MembershipChange[] {
  const step = command['step'] as MembershipStep;
  const randomValue = Number(command['pick']);
  switch (step) {
    case 'grow':
      return planGrow(configuration, spares);
    case 'learn':
      return planAdd(configuration, spares);
    case 'join':
      return planJoin(configuration, spares);
    case 'exchange':
      return planVoterSwap(configuration, randomValue, spares);
    case 'shrink':
      return planShrink(configuration, randomValue);
    case 'demote':
      return planDemote(configuration, randomValue);
    case 'exactly':
      return String(command['changes'])
        .split(',')
        .map((change) => parseChange(change.trim(), spares));
    case 'walk':
      return planWalk(configuration, spares);
    default:
      return unreachable(step);
  }
}

/**
 * Returns a command that makes exactly these changes in one step.
 * Examples: `add 4`, `promote 4`, `demote 1`, `remove 2`.
 */
export function exactChanges(...changes: readonly string[]): Control {
  return { type: 'changeMembership', step: 'exactly', changes: changes.join(', ') };
}

function parseChange(change: string, { directoryOf }: Spares): MembershipChange {
  const [verb, idText] = change.split(' ');
  const id = Number(idText);
  switch (verb) {
    case 'add':
      return { type: 'addLearner', id, directory: directoryOf(id), context: Uint8Array.of(id) };
    case 'promote':
    case 'demote':
    case 'remove':
      return { type: verb, id };
    default:
      throw new AssertionError(`a membership change must be add, promote, demote or remove, but got "${change}"`);
  }
}

/**
 * Whether the member has claimed the slot reserved for it in the configuration. Until then, it receives no log entries.
 */
export function hasClaimedSlot(configuration: Configuration, id: number): boolean {
  const member = findConfiguredMember(configuration, id);
  return member !== undefined && !isUnclaimed(member);
}

export function getVoterIds({ members }: Configuration): number[] {
  return members.filter(({ votes }) => votes).map(({ id }) => id);
}

function getLearnerIds({ members }: Configuration): number[] {
  return members.filter(({ votes }) => !votes).map(({ id }) => id);
}

/** Promotes a learner, or adds one if there is none. */
function planGrow(configuration: Configuration, spares: Spares): MembershipChange[] {
  const [learner] = getLearnerIds(configuration);
  return learner === undefined ? planAdd(configuration, spares) : [{ type: 'promote', id: learner }];
}

function planAdd({ nextMember: id }: Configuration, { lastId, directoryOf }: Spares): MembershipChange[] {
  if (id > lastId) return [];
  return [{ type: 'addLearner', id, directory: directoryOf(id), context: Uint8Array.of(id) }];
}

/** Advances a joining member by one step: reserves a slot for it, lets it claim the slot, or promotes it to voter. */
function planJoin(configuration: Configuration, { lastId, directoryOf }: Spares): MembershipChange[] {
  const { members, nextMember } = configuration;
  const joiner = members.find(({ votes }) => !votes);
  if (joiner !== undefined && !isUnclaimed(joiner)) return [{ type: 'promote', id: joiner.id }];
  const id = joiner?.id ?? nextMember;
  if (id > lastId) return [];
  const context = Uint8Array.of(id);
  if (joiner === undefined) return [{ type: 'addLearner', id, directory: RESERVED_FOR_VOTER, context }];
  return [{ type: 'claim', id, directory: directoryOf(id), context }];
}

/** Promotes every learner and removes the same number of voters, in one step. */
function planVoterSwap(configuration: Configuration, randomValue: number, spares: Spares): MembershipChange[] {
  const [incoming, ids] = [getLearnerIds(configuration), getVoterIds(configuration)];
  if (incoming.length === 0) return planAdd(configuration, spares);
  const startIndex = randomValue % ids.length;
  const outgoing = [...ids.slice(startIndex), ...ids.slice(0, startIndex)].slice(0, incoming.length);
  return [
    ...incoming.map((id) => ({ type: 'promote', id }) as const),
    ...outgoing.map((id) => ({ type: 'remove', id }) as const),
  ];
}

function planShrink(configuration: Configuration, randomValue: number): MembershipChange[] {
  return getVoterIds(configuration).length > 1 ? planRemove(getVoterIds(configuration), randomValue) : [];
}

function planDemote(configuration: Configuration, randomValue: number): MembershipChange[] {
  const ids = getVoterIds(configuration);
  const id = ids[randomValue % ids.length];
  return ids.length > 1 && id !== undefined ? [{ type: 'demote', id }] : [];
}

function planRemove(ids: readonly number[], randomValue: number): MembershipChange[] {
  const id = ids[randomValue % ids.length];
  assert(id !== undefined, 'there is a voter to remove');
  return [{ type: 'remove', id }];
}

function planWalk(configuration: Configuration, spares: Spares): MembershipChange[] {
  const ids = getVoterIds(configuration);
  const originalVoters = ids.filter((id) => id <= WALK_VOTERS);
  const isGrowing = originalVoters.length > 0 && configuration.nextMember <= WALK_VOTERS;
  const [learner] = getLearnerIds(configuration);
  if (isGrowing || (originalVoters.length === ids.length && ids.length < WALK_VOTERS))
    return planGrow(configuration, spares);
  if (originalVoters.length > 0) {
    if (learner === undefined) return planAdd(configuration, spares);
    return [{ type: 'promote', id: learner }, ...planRemove(originalVoters, 0)];
  }
  return planShrink(configuration, 0);
}

/** Whether the membership walk is complete: one member is left, and it is not one of the first five. */
export function isWalkComplete(configuration: Configuration): boolean {
  const ids = getVoterIds(configuration);
  return ids.length === 1 && configuration.members.length === 1 && (ids[0] ?? 0) > WALK_VOTERS;
}
