/**
 * Functions that the debugger runs inside a paused thread. They are sent as source text, so each must be self-contained:
 * it may use types and globals, but no other value of this module.
 */
import type { ProtocolTypes, Run, Simulation } from '@polder/core/simulation';
import type { DrivenSimulation } from '@polder/testing/internal';

type AnySimulation = Simulation<ProtocolTypes>;

/** The seed, step and callback that a simulation is currently executing (its `present` property). */
export type Position = AnySimulation['present'];

/**
 * Reads the position from a stack frame's `this`, if that is a `Simulation` or a `Run`. Avoids `instanceof`, because
 * the scenario may use another copy of the package.
 */
export function readFramePosition(
  receiver: Partial<Pick<AnySimulation, 'present'> & Pick<Run<ProtocolTypes>, 'simulation'>> | undefined,
): Position | undefined {
  return receiver?.present ?? receiver?.simulation?.present;
}

/**
 * Returns the simulation that `@polder/testing` stores in a global. While asynchronous code runs, no stack frame refers
 * to the simulation, so `readFramePosition` cannot find it.
 */
export function findGlobalSimulation(): DrivenSimulation | undefined {
  return Reflect.get(globalThis, Symbol.for('polder.simulation'));
}

export function readSimulationPosition(simulation: DrivenSimulation | undefined): Position | undefined {
  return simulation?.present;
}

/**
 * Maps `file:line:column` to the original source. Only the error formatter (`whereOf`) has access to the simulated
 * program's source maps, so this function passes it a fake error.
 */
export function mapSourceLocation(simulation: DrivenSimulation | undefined, location: string): string | null {
  const error = { name: 'Error', message: '', stack: `Error\n    at ${location}` };
  return simulation?.protocolRun.shared.whereOf(error) ?? null;
}
