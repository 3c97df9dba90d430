/** The engine for Polder's leaderless registers, in which each request chooses its consistency level. */
import { generalRegisters } from '@polder/core/simulation';
import type { AnyScenario, Engine } from './engine.ts';
import { createPlainEngine } from './plain.ts';

export const engine: Engine = createPlainEngine(generalRegisters() as unknown as AnyScenario);
