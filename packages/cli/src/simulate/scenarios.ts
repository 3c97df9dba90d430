/** Loads a built-in scenario by name, or a user's scenario from a module. */
import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { getSearchScenario, SEARCHES, type SearchName } from '@polder/core/protocols/internal';
import type { ProtocolTypes, Scenario } from '@polder/core/simulation';
import { messageOf, usageError } from '../exit-code.ts';

export type ScenarioSource =
  | { readonly type: 'builtIn'; readonly name: BuiltInName }
  /** `path` is absolute. */
  | { readonly type: 'file'; readonly path: string; readonly exportName: string };

export type BuiltInName = SearchName;

/** A scenario of any protocol. */
export type AnyScenario = Scenario<ProtocolTypes>;

export const BUILT_IN_NAMES = Object.keys(SEARCHES).sort() as BuiltInName[];

export interface ScenarioFlags {
  readonly protocol?: BuiltInName;
  readonly scenario?: string;
  readonly export?: string;
}

/** Returns the scenario that the flags choose. Default: Raft. Throws for contradictory flags. */
export function resolveScenarioSource({ protocol, scenario, export: exportName }: ScenarioFlags): ScenarioSource {
  if (scenario === undefined) {
    if (exportName !== undefined)
      throw usageError('--export requires --scenario, because it names an export of that file.');
    return { type: 'builtIn', name: protocol ?? 'raft' };
  }
  if (protocol !== undefined) throw usageError('Use either --protocol or --scenario, not both.');
  const path = resolve(scenario);
  if (!existsSync(path)) throw usageError(`${scenario} does not exist. Use a module that exports a scenario.`);
  return { type: 'file', path, exportName: exportName ?? 'default' };
}

/** Returns the flags that select this scenario, for a command that reproduces the run. */
export function toScenarioFlags(source: ScenarioSource): string[] {
  if (source.type === 'builtIn') return ['--protocol', source.name];
  const { path, exportName } = source;
  return ['--scenario', path, ...(exportName === 'default' ? [] : ['--export', exportName])];
}

/** Splits the space-separated scenario flags that a resume file stores. The path itself may contain spaces. */
export function splitFlags(text: string): string[] {
  const [, flag = '--scenario', value = text, exportName] =
    /^(--protocol|--scenario) (.*?)(?: --export (\S+))?$/s.exec(text) ?? [];
  return [flag, value, ...(exportName === undefined ? [] : ['--export', exportName])];
}

/** Imports the scenario. Throws a `CommandError` that explains what is wrong with the module. */
export async function loadScenario(source: ScenarioSource): Promise<AnyScenario> {
  if (source.type === 'builtIn') return getSearchScenario(source.name);
  const { path, exportName } = source;
  let module: Readonly<Record<string, unknown>>;
  try {
    module = await import(pathToFileURL(path).href);
  } catch (cause) {
    throw usageError(`Cannot load ${path}: ${messageOf(cause)}`, cause);
  }
  const candidate = module[exportName];
  if (isScenario(candidate)) return candidate;
  const names = Object.keys(module).filter((name) => isScenario(module[name]));
  const hint = names.length === 0 ? 'nor is any other export' : `use --export with one of: ${names.join(', ')}`;
  throw usageError(
    `${path}: the export "${exportName}" is not a scenario made with scenario() from @polder/testing (${hint})`,
  );
}

/** Does not use `instanceof`, because the module may import another copy of @polder/core. */
function isScenario(value: unknown): value is AnyScenario {
  if (typeof value !== 'object' || value === null) return false;
  return 'spec' in value && ['run', 'record', 'replay', 'shrink'].every((method) => method in value);
}
