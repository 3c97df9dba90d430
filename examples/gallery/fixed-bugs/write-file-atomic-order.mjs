/** Saves a counter. Writes of one file must take effect in the order of the calls. */
import { readFileSync } from 'node:fs';
import { promisify } from 'node:util';
import { guarantee, serve, subject } from './service.mjs';

let count = 0;
let acknowledged = 0;

serve({
  async save() {
    const value = ++count;
    await promisify(subject)('count', String(value));
    acknowledged = Math.max(acknowledged, value);
    const stored = Number(readFileSync('count', 'utf8'));
    guarantee(stored >= acknowledged, `write ${stored} has replaced the later write ${acknowledged}`);
  },
});
