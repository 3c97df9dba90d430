/** The states of a program's `hosts` by name. An entry is null if the host is down or exposes no state. */
export type HostStates<State> = Readonly<Record<string, State | null>>;

/** `states` begins with member 1, and `namedHosts` has the member number of each host. */
export function pickHostStates<State>(
  states: readonly (State | null)[],
  namedHosts: Readonly<Record<string, number>> = {},
): HostStates<State> {
  return Object.fromEntries(Object.entries(namedHosts).map(([name, member]) => [name, states[member - 1] ?? null]));
}
