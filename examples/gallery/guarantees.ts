/**
 * Verifies the guarantees of the gallery's packages. Each check reads the states that the programs expose. Simulated
 * and real runs use the same checks.
 */
import type { States } from '@polder/testing';

export interface LockState {
  /** Number of times that the lock has been held. */
  readonly turns: number;
  /** Describes the first violation of mutual exclusion, if any. */
  readonly overlap: string | null;
}

export interface Role {
  readonly leads: boolean;
  readonly term?: number;
  /** The election priority, in packages that have one. */
  readonly weight?: number;
}

export interface Messages {
  readonly published: readonly string[];
  readonly received: readonly string[];
}

export interface Migration {
  readonly isMigrated: boolean;
  readonly lockRows: number;
  readonly error: string | null;
}

export type Values = Readonly<Record<string, number>>;

export function checkMutualExclusion([state]: States<LockState>): true | string {
  return state?.overlap ?? true;
}

export function findLeaders(states: States<Role>): number[] {
  return states.flatMap((state, index) => (state?.leads ? [index + 1] : []));
}

export function checkOneLeader(states: States<Role>): string | null {
  const leaders = findLeaders(states);
  if (leaders.length === 1) return null;
  return leaders.length === 0 ? 'no member leads' : `members ${leaders.join(' and ')} lead`;
}

export function checkOneLeaderPerTerm(states: States<Role>): true | string {
  for (const term of new Set(states.map((state) => state?.term))) {
    const leaders = findLeaders(states).filter((member) => states[member - 1]?.term === term);
    if (leaders.length > 1) return `members ${leaders.join(' and ')} lead in term ${term}`;
  }
  return true;
}

/** Compares messages by position, because MQTT preserves the order of a client's messages on a topic. */
export function checkExactlyOnce([state]: States<Messages>): true | string {
  const mismatchIndex = state?.received.findIndex((message, index) => message !== state.published[index]) ?? -1;
  return (
    mismatchIndex < 0 ||
    `message ${state?.received[mismatchIndex]} was received where ${state?.published[mismatchIndex] ?? 'none'} was due`
  );
}

export function checkAllReceived([state]: States<Messages>): string | null {
  const missing = state?.published.find((message) => !state.received.includes(message));
  return missing === undefined ? null : `message ${missing} was not received`;
}

export function checkConvergence(states: States<Values>): string | null {
  const keys = new Set(states.flatMap((state) => Object.keys(state ?? {})));
  const key = [...keys].find((each) => states.some((state) => state?.[each] !== states[0]?.[each]));
  if (key === undefined) return null;
  return `the members have ${key} = ${states.map((state) => state?.[key] ?? 'nothing').join(', ')}`;
}

export function checkAllMigrated(states: States<Migration>): string | null {
  const stuckMember = states.find((state) => state?.isMigrated === false);
  return stuckMember
    ? `the lock table has ${stuckMember.lockRows} rows, and migrating fails with "${stuckMember.error}"`
    : null;
}
