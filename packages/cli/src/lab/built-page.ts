/** Returns the directory of the lab's built page. */
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';

export function labDistDirectory(): string {
  return join(dirname(createRequire(import.meta.url).resolve('@polder/lab/package.json')), 'dist');
}
