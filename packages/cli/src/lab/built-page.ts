/** Where the built page of the lab is. */
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';

export function labDistDirectory(): string {
  return join(dirname(createRequire(import.meta.url).resolve('@polder/lab/package.json')), 'dist');
}
