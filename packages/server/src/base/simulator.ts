/** What a member knows of the simulator in `@polder/testing`, which gives each program the global `polder`. */
import { createServer } from 'node:net';
import { PolderError } from '@polder/core/internal';

interface Simulator {
  exposeRole(role: () => { leads: boolean; ready: boolean }): void;
}

export function findSimulator(): Simulator | null {
  const { polder } = globalThis as { polder?: Partial<Simulator> };
  return typeof polder?.exposeRole === 'function' ? (polder as Simulator) : null;
}

/** Asks the function that opens the ports, because a program's tests may stub the global on a real network. */
export function isNetworkSimulated(): boolean {
  return Symbol.for('polder.simulatedNetwork') in createServer;
}

/** Throws `NotSimulated` inside the simulator. Otherwise the feature would fail later, and blame the disk. */
export function rejectIfSimulated(feature: string, remedy: string): void {
  if (findSimulator() !== null) throw new PolderError('NotSimulated', `${feature} is not simulated. ${remedy}.`);
}
