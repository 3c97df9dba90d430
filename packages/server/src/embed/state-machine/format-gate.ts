import { performance } from 'node:perf_hooks';
import { OperationError } from '../../base/errors.ts';
import type { Host } from '../../host/host.ts';
import { createWarnOnce } from './callbacks.ts';

/** Delay before a postponed snapshot is tried again, in case the state no longer needs a `BuiltInTag`. */
const RETRY_MS = 60_000;

type GateHost = Pick<Host<never, never, never, never>, 'options' | 'status' | 'admission' | 'addressesOf'>;

/** Postpones snapshots with a `BuiltInTag`, and so keeps the log, until every member can read them. */
export class FormatGate {
  /** Null while the host is starting. */
  host: GateHost | null = null;
  /**
   * Whether a snapshot already has such a tag. A member that has been silent since this one started then
   * postpones nothing, because the entries that it may need are gone anyway.
   */
  isFormatInUse = false;
  /** Why the last snapshot was postponed, or null. Clearing it allows an immediate retry. */
  postponement: OperationError | null = null;
  #retryAtMs = 0;
  readonly #warn = createWarnOnce();

  get maySnapshot(): boolean {
    if (this.host === null) return false;
    return this.postponement === null || performance.now() >= this.#retryAtMs || this.#listBlockers().length === 0;
  }

  /** Throws `SnapshotPostponed` unless such a tag may be written. `path` names the value that needs one. */
  check(path: string): void {
    const blockers = this.#listBlockers();
    if (blockers.length === 0) {
      this.isFormatInUse = true;
      return;
    }
    const problem = `JSON cannot represent state${path}, and these members have not announced that they read such a value in a snapshot: ${blockers.join(', ')}`;
    const message = `${problem}. The log is kept until you upgrade, start or remove them.`;
    this.postponement = new OperationError('SnapshotPostponed', 'notApplied', message);
    this.#retryAtMs = performance.now() + RETRY_MS;
    this.#warn(this.postponement.code, message);
    throw this.postponement;
  }

  #listBlockers(): string[] {
    const { host } = this;
    if (host === null) return [];
    const peers = host.status().configuration.members.filter(({ id }) => id !== host.options.self.id);
    return peers
      .filter(({ id }) => !(host.admission.readsBuiltInTags(id) ?? this.isFormatInUse))
      .map(({ id }) => host.addressesOf(id)?.name ?? `member ${id}`);
  }
}
