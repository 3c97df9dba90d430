/** For `node --import`: appends the URL of each module that the process loads to the file in MODULE_LOG. */
import { appendFileSync } from 'node:fs';
import { registerHooks } from 'node:module';

const logPath = process.env['MODULE_LOG'] ?? '';

registerHooks({
  resolve(specifier, context, nextResolve) {
    const resolved = nextResolve(specifier, context);
    appendFileSync(logPath, `${resolved.url}\n`);
    return resolved;
  },
});
