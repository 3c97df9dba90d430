/**
 * A program that connects and never closes its client. Usage: `ADDRESS [waits]`. With the argument `waits`, the program
 * also waits for a watch event.
 */
import { connect } from '../src/connect/connect.ts';

const [address = '', mode = ''] = process.argv.slice(2);
const store = await connect([address], { timeout: '60s' });
const lease = await store.lease({ ttl: '60s' });
await store.put('fixture', '', { lease });
await store.register('fixture', 'one', {});
console.log('ready');
if (mode === 'waits') {
  for await (const change of store.watch('awaited')) {
    console.log(change.key);
    break;
  }
}
