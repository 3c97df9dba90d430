/** Polder's registers, whose requests choose their consistency level. */
import { generalRegisters } from '@polder/core/simulation';
import type { AnyScenario, Engine } from './engine.ts';
import { createPlainEngine } from './plain.ts';

export const engine: Engine = createPlainEngine(generalRegisters() as unknown as AnyScenario);
