/** What Polder's other packages need. These names are not public, and may change in any release. */

export { lastEnginePackageError } from './databases/engine-packages.ts';
export { investigateWith, type ScenarioRunner } from './runner/finding.ts';
export { runSeedRange } from './runner/run.ts';
export { isMostlySkipped } from './runner/skipped-seeds.ts';
export type { DrivenSimulation } from './runtime/drive.ts';
export { programs } from './runtime/protocol.ts';
