/** Resolves the deprecated names of the simulator's options. */
import { PolderError } from '../../base/error.ts';

const ALIASES = {
  troubleUs: 'faultPhaseUs',
  liars: 'byzantine',
  plot: 'collusionSeed',
  aimed: 'targeted',
  paceUs: 'timeScaleUs',
  sabotage: 'bugHooks',
} as const;

/** Returns the options under their current names. Throws `InvalidArgument` if an option is given under both names. */
export function resolveAliases<Options extends object>(options: Options): Options {
  const resolved = { ...options } as Record<string, unknown>;
  for (const [alias, name] of Object.entries(ALIASES)) {
    if (resolved[alias] === undefined) continue;
    if (resolved[name] !== undefined) {
      throw new PolderError('InvalidArgument', `Got both ${name} and its deprecated alias ${alias}. Remove ${alias}.`);
    }
    resolved[name] = resolved[alias];
    Reflect.deleteProperty(resolved, alias);
  }
  return resolved as Options;
}
