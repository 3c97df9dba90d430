/**
 * Damages copies of a real store at random, and prints the outcome for each copy. Runs in a separate process, because
 * undetected damage can crash the process. Arguments: an empty directory, the first seed, and the number of seeds.
 */
import { readFileSync, rmSync, writeFileSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { PolderError } from '@polder/core/internal';
import { createRandom, fillStore, TestStore } from './test-store.ts';

const PAGE_BYTES = 4_096;
const [directory = '', firstSeed = '0', seedCount = '0'] = process.argv.slice(2);
const path = join(directory, 'store-0-0');

function damage(original: Buffer, random: (bound: number) => number): Buffer {
  const bytes = Buffer.from(original);
  const pageOffset = random(bytes.length / PAGE_BYTES) * PAGE_BYTES;
  const flipBit = (offset: number): Buffer =>
    bytes.fill(bytes.readUInt8(offset) ^ (1 << random(8)), offset, offset + 1);
  const kind = random(12);
  if (kind === 0) return bytes.subarray(0, 1 + random(bytes.length - 1));
  if (kind === 1) return bytes.fill(0, pageOffset, pageOffset + PAGE_BYTES);
  if (kind === 2) return flipBit(random(2) * PAGE_BYTES + random(168));
  if (kind <= 5) return flipBit(pageOffset + random(64));
  if (kind === 6)
    return flipBit(bytes.lastIndexOf(['polder store', 'meta', 'leased', 'state'][random(4)] ?? '') + random(24));
  return flipBit(pageOffset + PAGE_BYTES - 1 - random(1 + random(PAGE_BYTES)));
}

/**
 * Opens the store, reads, writes and reads again. It is acceptable if the store falls back to its previous transaction,
 * as after a crash, because the log would replay the rest.
 */
async function exerciseStore(): Promise<string> {
  const store = await TestStore.open(path);
  try {
    const initialDigest = store.digest();
    store.scrub();
    await fillStore(store, 2, 2);
    return `${initialDigest} ${store.digest()}`;
  } finally {
    await store.close();
  }
}

const store = await TestStore.open(path);
await fillStore(store, 1, 6);
await store.checkpoint();
await store.close();
const original = readFileSync(path);
const expected = await exerciseStore();
for (let seed = Number(firstSeed); seed < Number(firstSeed) + Number(seedCount); seed++) {
  writeSync(1, `${seed} `);
  for (const file of [path, `${path}-lock`]) rmSync(file, { force: true });
  writeFileSync(path, damage(original, createRandom(seed)));
  const outcome = await exerciseStore().then(
    (digests) => (digests === expected ? 'intact' : 'wrong data'),
    (error: unknown) => (error instanceof PolderError && error.code === 'CorruptStore' ? error.code : String(error)),
  );
  writeSync(1, `${outcome}\n`);
}
