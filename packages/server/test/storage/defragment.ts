/**
 * Defragments a store in a separate process. The arguments are the store's path and a mode. `write` prints each durable
 * index until the process is killed. `fill` writes 20 MB, defragments once, and prints the outcome.
 */
import { readdirSync, writeSync } from 'node:fs';
import { dirname } from 'node:path';
import { utf8 } from '@polder/core/internal';
import { fillStore, TestStore } from './test-store.ts';

const [path = '', mode] = process.argv.slice(2);
const NEVER_ABORTED = new AbortController().signal;
const store = await TestStore.open(path);
await fillStore(store, 0, 1);

async function writeForever(): Promise<never> {
  for (let seed = 1; ; seed++) {
    await fillStore(store, seed, 1);
    writeSync(1, `${store.store.durablePosition.index}\n`);
  }
}

if (mode === 'write') {
  void writeForever();
  for (;;) await store.engine.defragment(NEVER_ABORTED);
}

for (let i = 0; i < 200; i++) store.apply({ type: 'put', key: utf8(`big/${i}`), value: new Uint8Array(100_000) });
await store.checkpoint();
const outcome = await store.engine.defragment(NEVER_ABORTED).catch(({ code }: { code: string }) => code);
await fillStore(store, 1, 1);
store.scrub();
await store.close();
writeSync(1, `${typeof outcome === 'string' ? outcome : 'done'} ${readdirSync(dirname(path)).sort().join()}\n`);
