/**
 * The user's own scenario, which `polder lab --scenario` serves along with the page. The scenario's script is at a
 * secret path that appears only in the URL printed by that command. The browser remembers the path, so that links need
 * only the scenario's name.
 */
import { signal } from '@preact/signals';
import { readStored, writeStored } from './local-storage.ts';
import type { Setup } from './setup.ts';

export interface OwnScenario {
  readonly name: string;
  readonly members: number;
  /** The path of the scenario's script, relative to the page. */
  readonly scriptPath: string;
}

const SCRIPT_PATH_PATTERN = /^scenario-[\w-]+\.js$/;

/** The user's scenario, or null if the page was opened without one. */
export const ownScenario = signal<OwnScenario | null>(null);

export function rememberScenario(scenario: OwnScenario): void {
  if (!SCRIPT_PATH_PATTERN.test(scenario.scriptPath)) return;
  ownScenario.value = scenario;
  writeStored(storageKey(scenario.name), scenario.scriptPath);
}

/** Returns the path of the scenario's script, or null if the setup needs none or the path is unknown. */
export function findCodePath({ protocol, scenario = '', members }: Setup): string | null {
  if (protocol !== 'own') return null;
  if (ownScenario.peek()?.name !== scenario) {
    const scriptPath = readStored(storageKey(scenario)) ?? '';
    if (!SCRIPT_PATH_PATTERN.test(scriptPath)) return null;
    ownScenario.value = { name: scenario, members, scriptPath };
  }
  return ownScenario.peek()?.scriptPath ?? null;
}

function storageKey(name: string): string {
  return `polder-scenario-${name}`;
}
