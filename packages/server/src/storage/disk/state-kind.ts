/**
 * The kind of state that a member replicates: the key-value store, or a user's state machine. Applying log entries of
 * the wrong kind would permanently halt the member, and eventually the cluster.
 */

/** The subdirectory that holds the registers' log. */
export const REGISTERS_DIRECTORY = 'registers';

/** A user's state machine may have a name, which distinguishes it from others. */
export type StateKind = 'store' | 'machine' | `machine ${string}`;

const MACHINE = 'machine';

export function machineKind(name = ''): StateKind {
  return name === '' ? MACHINE : `${MACHINE} ${name}`;
}

export function isStateKind(kind: string): kind is StateKind {
  return kind === 'store' || kind === MACHINE || kind.startsWith(`${MACHINE} `);
}

/**
 * Whether two kinds are compatible. An unnamed state machine matches any state machine, because it may be given a name
 * later.
 */
export function areKindsCompatible(one: string, other: string): boolean {
  if (one === other) return true;
  return [one, other].includes(MACHINE) && [one, other].every((kind) => kind.startsWith(MACHINE));
}

/** Describes the kind for error messages. */
export function describeStateKind(kind: string): string {
  if (kind === 'store') return 'the data of a store (startMember, polder serve)';
  return kind === MACHINE
    ? 'a state machine (startReplicated)'
    : `the state machine ${JSON.stringify(kind.slice(MACHINE.length + 1))} (startReplicated)`;
}
