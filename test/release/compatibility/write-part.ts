/** The child process of `write-archive.ts` that writes one part: `write-part.ts CHECKOUT PART DIRECTORY`. */
import { writeFileSync } from 'node:fs';
import { registerHooks } from 'node:module';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { EXPECTED_FILE } from '@polder/test-support/release-archives';

const [checkout = '', part = '', directory = ''] = process.argv.slice(2);

// From here on, the product's packages come from the release's checkout.
const parentURL = pathToFileURL(join(checkout, 'package.json')).href;
registerHooks({
  resolve: (specifier, context, next) =>
    next(specifier, /^@polder\/(?!test-support)/.test(specifier) ? { ...context, parentURL } : context),
});
const { PART_WRITERS } = await import('./part-writers.ts');

const write = PART_WRITERS[part];
if (write === undefined) throw new Error(`The part "${part}" has no writer. Add one to part-writers.ts.`);
writeFileSync(join(directory, EXPECTED_FILE), JSON.stringify(await write(directory)));
// Members and workers that the writer has left running end as in a crash.
process.kill(process.pid, 'SIGKILL');
