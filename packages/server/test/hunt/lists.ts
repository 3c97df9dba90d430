/** An append-only list as each kind of embedded state machine. */
import { closeSync, existsSync, fsyncSync, openSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { syncDirectory } from '../../src/storage/disk/sync-directory.ts';
import { oracle } from './current-oracle.ts';

class List {
  items = [];

  apply(item) {
    oracle.onItem(item, this.items.push(item));
    return this.items.length;
  }

  view() {
    return this.items;
  }
}

export class MemoryList extends List {
  snapshot() {
    return this.items;
  }

  restore(items) {
    this.items = items;
  }
}

/** Its `commit` is synchronous and durable. */
export class DiskList extends List {
  open(directory) {
    this.directory = directory;
    const path = join(directory, 'state');
    this.text = existsSync(path) ? readFileSync(path, 'utf8') : '{"items":[]}';
    const { items, record } = JSON.parse(this.text);
    this.items = items;
    return record === undefined ? null : Uint8Array.from(record);
  }

  encode(record) {
    this.text = JSON.stringify({ items: this.items, record: [...record] });
  }

  commit(record) {
    this.encode(record);
    saveState(this.directory, this.text);
  }

  copy() {
    const bytes = Buffer.from(this.text);
    return [bytes.subarray(0, 10), bytes.subarray(10)];
  }

  async restore(directory, copy) {
    saveState(directory, await buffer(copy));
  }

  close() {}
}

/** Its `commit` takes time, and only `sync` makes it durable. */
export class AsyncDiskList extends DiskList {
  async commit(record) {
    this.encode(record);
    await sleep(3);
  }

  async sync() {
    await writeFile(join(this.directory, 'next'), this.text, { flush: true });
    await rename(join(this.directory, 'next'), join(this.directory, 'state'));
    await syncDirectory(this.directory);
  }

  async restore(directory, copy) {
    await sleep(5);
    await super.restore(directory, copy);
    await sleep(5);
  }
}

function saveState(directory, content) {
  writeFileSync(join(directory, 'next'), content, { flush: true });
  renameSync(join(directory, 'next'), join(directory, 'state'));
  const descriptor = openSync(directory, 'r');
  try {
    fsyncSync(descriptor);
  } finally {
    closeSync(descriptor);
  }
}
