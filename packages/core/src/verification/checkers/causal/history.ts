import { defined } from '../../../base/assert.ts';
import { addTo } from '../add-to.ts';
import { DigraphBuilder } from '../graph/digraph.ts';
import { canonicalJson } from '../history.ts';
import {
  checkRegisterOperation,
  explainIfAmbiguous,
  getWrittenValue,
  type RecordedOperation,
  toMapKey,
} from '../recorded.ts';
import { ORDER } from './model.ts';

/** A read or a write. A successful cas is a read followed directly by a write. */
export interface Access {
  readonly id: number;
  readonly operation: RecordedOperation;
  readonly type: 'read' | 'write';
  readonly key: string;
  readonly value: unknown;
  /** The chain to which the access belongs, and its position there. */
  readonly chain: number;
  readonly position: number;
}

/**
 * The accesses of a history, partitioned into totally ordered chains, one per process.
 * An indeterminate write is omitted if nobody read its value. Otherwise it gets a chain of its own, because it may have
 * taken effect at any later time (rule D6 in zoo/README.md). Such a write follows its process's earlier accesses, and
 * is unordered with respect to the later ones.
 */
export class CausalHistory {
  readonly accesses: Access[] = [];
  /** IDs of accesses, by chain and position. */
  readonly chains: number[][] = [];
  /**
   * For each read, the write that it reads from. Null stands for the initial value, undefined for a value that nobody
   * wrote.
   */
  readonly #readsFrom = new Map<number, Access | null | undefined>();
  readonly #writeByKeyAndValue = new Map<string, Map<unknown, Access>>();
  /** The writes of each key, by chain and in order of position. */
  readonly #writesByKeyAndChain = new Map<string, Map<number, Access[]>>();
  /** Edges that link the chain of each indeterminate write to the previous access of the same process. */
  readonly #branchEdges: (readonly [number, number])[] = [];
  /** The reason why the history is too ambiguous to check, or null. */
  readonly ambiguityReason: string | null;

  constructor(operations: readonly RecordedOperation[]) {
    for (const operation of operations) checkRegisterOperation(operation);
    const observedWrites = findObservedWrites(operations);
    const chainByProcess = new Map<number, number>();
    for (const operation of operations) {
      const { process, outcome } = operation;
      if (outcome === 'fail' || (outcome === 'info' && !observedWrites.has(operation))) continue;
      const processChain = chainByProcess.get(process);
      const chain = outcome === 'info' || processChain === undefined ? this.chains.push([]) - 1 : processChain;
      if (outcome === 'ok') chainByProcess.set(process, chain);
      else if (processChain !== undefined)
        this.#branchEdges.push([defined(this.chains[processChain]?.at(-1), 'no chain is empty'), chain]);
      this.#add(operation, chain);
    }
    this.ambiguityReason = explainIfAmbiguous(operations);
    for (const access of this.accesses) {
      if (access.type === 'read') this.#readsFrom.set(access.id, this.#findSource(access));
    }
  }

  access(id: number): Access {
    return defined(this.accesses[id], 'the access id is valid');
  }

  reads(): Access[] {
    return this.accesses.filter(({ type }) => type === 'read');
  }

  /**
   * Returns the write whose value `read` observed. Returns null for the initial value, and undefined if no write
   * matches.
   */
  sourceWrite(read: Access): Access | null | undefined {
    return this.#readsFrom.get(read.id);
  }

  getWritesByChain(key: string): ReadonlyMap<number, readonly Access[]> {
    return this.#writesByKeyAndChain.get(key) ?? new Map<number, Access[]>();
  }

  /** Builds a graph of program order and reads-from. */
  causalGraph(): DigraphBuilder {
    const builder = new DigraphBuilder(this.accesses.length);
    for (const chain of this.chains) {
      for (const [index, id] of chain.entries())
        if (index > 0) builder.addEdge(chain[index - 1] ?? id, id, ORDER.program);
    }
    for (const [from, chain] of this.#branchEdges)
      builder.addEdge(from, this.chains[chain]?.[0] ?? from, ORDER.program);
    for (const [read, source] of this.#readsFrom) if (source) builder.addEdge(source.id, read, ORDER.readsFrom);
    return builder;
  }

  #add(operation: RecordedOperation, chain: number): void {
    const { f, key, value } = operation;
    const add = (type: Access['type'], accessedValue: unknown): void => {
      const ids = defined(this.chains[chain], 'the chain exists');
      const access = {
        id: this.accesses.length,
        operation,
        type,
        key,
        value: accessedValue,
        chain,
        position: ids.length,
      };
      ids.push(access.id);
      this.accesses.push(access);
      if (type === 'write') this.#addWrite(access);
    };
    if (f === 'cas') {
      const [old, next] = value as [unknown, unknown];
      add('read', old);
      add('write', next);
    } else {
      add(f as Access['type'], value);
    }
  }

  #addWrite(access: Access): void {
    const { key, chain, value } = access;
    const writeByValue = this.#writeByKeyAndValue.get(key) ?? new Map<unknown, Access>();
    this.#writeByKeyAndValue.set(key, writeByValue.set(toMapKey(value), access));
    const chains = this.#writesByKeyAndChain.get(key) ?? new Map<number, Access[]>();
    this.#writesByKeyAndChain.set(key, chains);
    addTo(chains, chain, access);
  }

  #findSource({ key, value }: Access): Access | null | undefined {
    return value === null || value === undefined ? null : this.#writeByKeyAndValue.get(key)?.get(toMapKey(value));
  }
}

/**
 * Returns the indeterminate writes that must have taken effect, because their value was read. The reader may itself be
 * an indeterminate `cas` whose value was read in turn.
 */
function findObservedWrites(operations: readonly RecordedOperation[]): ReadonlySet<RecordedOperation> {
  const indeterminateWrites = new Map<string, RecordedOperation>();
  for (const operation of operations) {
    const { f, key, outcome } = operation;
    if (outcome !== 'info' || f === 'read') continue;
    indeterminateWrites.set(toLookupKey(key, getWrittenValue(operation)), operation);
  }
  const observedWrites = new Set<RecordedOperation>();
  const markObserved = (key: string, observedValue: unknown): void => {
    for (let value = observedValue; ;) {
      const writer = indeterminateWrites.get(toLookupKey(key, value));
      if (writer === undefined || observedWrites.has(writer)) return;
      observedWrites.add(writer);
      if (writer.f !== 'cas') return;
      value = (writer.value as unknown[])[0];
    }
  };
  for (const { f, key, value, outcome } of operations) {
    if (outcome === 'ok' && f !== 'write') markObserved(key, f === 'cas' ? (value as unknown[])[0] : value);
  }
  return observedWrites;
}

function toLookupKey(key: string, value: unknown): string {
  return JSON.stringify([key, canonicalJson(value)]);
}
