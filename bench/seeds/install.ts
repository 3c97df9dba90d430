import { cpSync, mkdirSync, mkdtempSync, symlinkSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';

/**
 * Copies the folder of a scenario into a new project under `directory`, whose packages are those of `checkout`.
 * Returns the path of the scenario's copy.
 */
export function installService(scenarioFile: string, checkout: string, directory: string): string {
  const project = mkdtempSync(join(directory, 'project-'));
  cpSync(dirname(scenarioFile), project, { recursive: true, filter: (path) => basename(path) !== 'tsconfig.json' });
  writeFileSync(join(project, 'package.json'), '{ "type": "module" }');
  mkdirSync(join(project, 'node_modules/@polder'), { recursive: true });
  for (const name of ['client', 'server', 'testing'])
    symlinkSync(join(checkout, 'packages', name), join(project, 'node_modules/@polder', name), 'junction');
  return join(project, basename(scenarioFile));
}
