/** The engine for Polder's leaderless registers, in which each request chooses its consistency level. */
import { generalRegisters } from '@polder/core/protocols/internal';
import type { AnyScenario, Engine } from './engine.ts';
import { createGenericEngine } from './generic-engine.ts';

export const engine: Engine = createGenericEngine(generalRegisters() as unknown as AnyScenario);
