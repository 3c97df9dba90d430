/**
 * Simulates bit rot that only the store's checksums can detect. The same corrupted record is stored in both the engine
 * and its file.
 */
import { EMPTY_BYTES, equalBytes } from '../../../base/bytes.ts';
import { type FieldSerializer, orNull, SerializableState, varint } from '../../../consensus/codecs.ts';
import type { Change, Engine, LazyTransaction, Transaction } from '../../../kv/engine.ts';
import { MemoryEngine } from '../../../kv/memory-engine.ts';
import { flipBit } from '../../simulation/world/flip-bit.ts';

/** Corrupts the next transaction, so that the damage is durable, as on a real disk. */
export class StoreRot extends SerializableState {
  /** A random value that selects the record and the bit to flip, or null if no corruption is pending. */
  #selector: number | null = null;

  scheduleCorruption(selector: number): void {
    this.#selector = selector;
  }

  /** Returns the transaction to commit, which is unchanged unless a corruption is pending. */
  maybeCorrupt(engine: Pick<Engine, 'tree'>, transaction: LazyTransaction): LazyTransaction {
    const selector = this.#selector;
    if (selector === null) return transaction;
    const changes = new Map([...transaction.changes].map(([name, list]) => [name, [...list]]));
    const victims = [...changes].flatMap(([name, list]) => getRecordsAfterCommit(engine, name, list));
    const victim = victims[selector % victims.length];
    if (victim === undefined) return { changes, record: transaction.record };
    this.#selector = null;
    const { tree, key, bytes, existed } = victim;
    const others = (changes.get(tree) ?? []).filter((change) => !equalBytes(change.key, key));
    changes.set(tree, [...others, { key, bytes: flipBit(bytes, selector >> 8), existed }]);
    return { changes, record: transaction.record };
  }

  serializeFields(field: FieldSerializer): void {
    this.#selector = field(orNull(varint), this.#selector);
  }
}

export class RottingEngine extends MemoryEngine {
  readonly #rot: StoreRot;

  constructor(rot: StoreRot, onCommit: (token: number, transaction: Transaction) => void) {
    super(onCommit);
    this.#rot = rot;
  }

  override commit(token: number, transaction: LazyTransaction): void {
    super.commit(token, this.#rot.maybeCorrupt(this, transaction));
  }
}

type Victim = Change & { readonly tree: string; readonly bytes: Uint8Array };

/** Returns the records that a tree has once these changes are committed. */
function getRecordsAfterCommit(engine: Pick<Engine, 'tree'>, tree: string, changes: readonly Change[]): Victim[] {
  const records = changes.flatMap(({ key, bytes, existed }) => (bytes === null ? [] : [{ tree, key, bytes, existed }]));
  engine.tree(tree).scan(EMPTY_BYTES, null, (key, bytes) => {
    if (!changes.some((change) => equalBytes(change.key, key))) records.push({ tree, key, bytes, existed: true });
    return true;
  });
  return records.filter(({ bytes }) => bytes.length > 0);
}
