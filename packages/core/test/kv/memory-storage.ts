/** An in-memory `Storage`. When a test restarts the state machine, only committed transactions survive. */
import { defined } from '../../src/base/assert.ts';
import type { Engine, Transaction } from '../../src/kv/engine.ts';
import { MemoryEngine } from '../../src/kv/memory-engine.ts';
import type { Storage } from '../../src/kv/storage.ts';

export class MemoryStorage implements Storage {
  /** The durable transactions of each store, by store name. */
  readonly stores = new Map<string, Transaction[]>();
  /** Tokens of the operations whose outcome has not been delivered yet, oldest first. */
  readonly pendingTokens: number[] = [];
  readonly #engines = new Map<string, Engine>();
  #pendingCommit: { readonly name: string; readonly transaction: Transaction } | null = null;

  open(token: number, name: string): void {
    this.pendingTokens.push(token);
    const engine = new MemoryEngine((commitToken, transaction) => {
      this.#pendingCommit = { name, transaction };
      this.pendingTokens.push(commitToken);
    });
    const transactions = this.stores.get(name) ?? [];
    this.stores.set(name, transactions);
    for (const transaction of transactions) engine.restore(transaction);
    this.#engines.set(name, engine);
  }

  create(token: number, name: string): void {
    this.stores.delete(name);
    this.open(token, name);
  }

  engine(name: string): Engine {
    return defined(this.#engines.get(name), 'the engine is open');
  }

  keepOnly(name: string): void {
    for (const other of this.stores.keys()) if (other !== name) this.stores.delete(other);
  }

  /** Delivers the oldest outcome: the transaction becomes durable or fails. */
  deliver(outcome: 'done' | 'error'): void {
    this.pendingTokens.shift();
    if (outcome === 'done' && this.#pendingCommit !== null) {
      this.stores.get(this.#pendingCommit.name)?.push(this.#pendingCommit.transaction);
    }
    this.#pendingCommit = null;
  }

  /** Simulates a power cut: transactions in progress are lost. */
  crash(): void {
    this.pendingTokens.length = 0;
    this.#pendingCommit = null;
  }
}
