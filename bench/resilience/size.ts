/** Measures bundle sizes as a user's bundler would produce them, minified and gzipped. */

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { gzipSync } from 'node:zlib';
import { temporaryDirectory } from '@polder/test-support/directories';
import { build } from 'rolldown';

const PACKAGE_PATH = fileURLToPath(import.meta.resolve('@polder/resilience'));

export const IMPORTS = {
  service: ['service'],
  'retry + breaker': ['retry', 'breaker'],
  'pipeline of retry, breaker, bulkhead and timeout': ['pipeline', 'retry', 'breaker', 'bulkhead', 'timeout'],
  everything: ['*'],
} as const;

export interface BundleSize {
  /** Describes the imports in the bundle. */
  readonly what: string;
  readonly gzipBytes: number;
}

export async function measureBundleSizes(): Promise<BundleSize[]> {
  const directory = temporaryDirectory();
  const sizes: BundleSize[] = [];
  for (const [label, names] of Object.entries(IMPORTS)) {
    const entry = join(directory, `entry-${sizes.length}.js`);
    const exportClause = names[0] === '*' ? '*' : `{ ${names.join(', ')} }`;
    writeFileSync(entry, `export ${exportClause} from ${JSON.stringify(PACKAGE_PATH)};\n`);
    const { output } = await build({ input: entry, write: false, output: { minify: true }, logLevel: 'silent' });
    sizes.push({ what: label, gzipBytes: gzipSync(output[0].code, { level: 9 }).length });
  }
  return sizes;
}
