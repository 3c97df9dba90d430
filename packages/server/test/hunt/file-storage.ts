/**
 * Stands in for LMDB, so that a simulated member runs its default path: checkpoints, and the repair of its store. It
 * keeps a store in memory, and appends each transaction to a file.
 */
import { open, readdir, readFile, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { ByteReader, ByteWriter, crc32c } from '@polder/core/internal';
import { MemoryEngine, readTransaction, writeTransaction } from '@polder/core/kv/internal';
import { toFatalFailure, toStoreFailure } from '../../src/base/system-errors.ts';
import { rewriteInPlace } from '../../src/storage/disk/file-io.ts';
import { syncDirectory } from '../../src/storage/disk/sync-directory.ts';
import { DAMAGED_STORE, isStoreName } from '../../src/storage/store-name.ts';

/** Each transaction follows its length and its checksum. */
const HEADER_BYTES = 8;

export class FileStorage {
  #directory;
  #deliver;
  #stores = new Map();
  #queueTail = Promise.resolve();

  constructor({ directory, deliver }) {
    this.#directory = directory;
    this.#deliver = deliver;
  }

  open(token, name) {
    this.#enqueue(token, () => this.#open(name), toFatalFailure);
  }

  create(token, name) {
    this.#enqueue(token, () => this.#remove(name).then(() => this.#open(name)), toStoreFailure);
  }

  engine(name) {
    return this.#stores.get(name).engine;
  }

  quarantine(token, name, shouldKeepFile) {
    const setAside = async () => {
      if (shouldKeepFile)
        await rename(join(this.#directory, name), join(this.#directory, DAMAGED_STORE)).catch(() => {});
      await this.#remove(name);
      await syncDirectory(this.#directory);
    };
    this.#enqueue(token, setAside, toFatalFailure);
  }

  keepOnly(name) {
    const removeOthers = async () => {
      for (const other of await readdir(this.#directory))
        if (other !== name && isStoreName(other)) await this.#remove(other);
    };
    this.#queueTail = this.#queueTail.then(removeOthers).catch(() => {});
  }

  usage() {
    const bytes = [...this.#stores.values()].reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
    return { allocatedBytes: bytes, usedBytes: bytes };
  }

  async close() {
    await this.#queueTail;
    for (const { file } of this.#stores.values()) await file.close();
    this.#stores.clear();
  }

  #enqueue(token, work, toFailure) {
    const run = () => work().then(() => ({ type: 'done' }), toFailure);
    this.#queueTail = this.#queueTail.then(run).then((result) => this.#deliver(token, result));
  }

  async #open(name) {
    const path = join(this.#directory, name);
    const file = await open(path, 'a');
    const commit = (token, transaction) => this.#enqueue(token, () => append(store, transaction), toStoreFailure);
    const store = { file, sizeBytes: 0, engine: new MemoryEngine(commit) };
    this.#stores.set(name, store);
    const bytes = await readFile(path);
    store.engine.isNew = bytes.length === 0;
    for (let body = readRecord(bytes, 0); body !== null; body = readRecord(bytes, store.sizeBytes)) {
      store.engine.restore(readTransaction(new ByteReader(body)));
      store.sizeBytes += HEADER_BYTES + body.length;
    }
    // LMDB never shows a transaction whose sync has failed, but this file does.
    await rewriteInPlace(path);
    await file.datasync();
    await syncDirectory(this.#directory);
  }

  async #remove(name) {
    await this.#stores.get(name)?.file.close();
    this.#stores.delete(name);
    await rm(join(this.#directory, name), { force: true });
  }
}

async function append(store, transaction) {
  const writer = new ByteWriter();
  writeTransaction(writer, transaction);
  const body = writer.finish();
  const header = Buffer.alloc(HEADER_BYTES);
  header.writeUInt32LE(body.length, 0);
  header.writeUInt32LE(crc32c(body), 4);
  // An earlier append may have left a fragment.
  await store.file.truncate(store.sizeBytes);
  await store.file.appendFile(Buffer.concat([header, body]));
  await store.file.datasync();
  store.sizeBytes += HEADER_BYTES + body.length;
}

/** Returns null at the end of the file, and at a torn record. */
function readRecord(bytes, offset) {
  if (offset + HEADER_BYTES > bytes.length) return null;
  const length = bytes.readUInt32LE(offset);
  const body = new Uint8Array(bytes.subarray(offset + HEADER_BYTES, offset + HEADER_BYTES + length));
  return length > 0 && body.length === length && crc32c(body) === bytes.readUInt32LE(offset + 4) ? body : null;
}
