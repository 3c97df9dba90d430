import { EventEmitter } from 'node:events';
import { PolderError, protocolOf, SnapshotEncoder } from '@polder/core/internal';
import {
  DEFAULT_LIMITS,
  encodeKvRequest,
  type KvRequest,
  KvStateMachine,
  type VersionsView,
} from '@polder/core/kv/internal';
import type { CallOptions, ProposeOptions } from '../src/host/calls.ts';
import type { MemberEvents } from '../src/host/member-event-emitter.ts';
import type { StoreMember } from '../src/host/membership/cluster-members.ts';
import { checkRequest } from '../src/store/kv-errors.ts';
import { completeQuery, readWholeRange } from '../src/store/long-reads.ts';
import { MemberWatches } from '../src/store/member-watches.ts';
import type {
  Alarms,
  StartedRead,
  Store,
  StoreOrigin,
  StoreReadOptions,
  StoreResponse,
  StoreStatus,
} from '../src/store/store.ts';

/** The ids exceed 2^53, like etcd's, so that tests notice if a client or handler converts them to doubles. */
export const CLUSTER_ID = 0xcdf818194e3a8c33n;
export const MEMBER_ID = 0x8e9e05c52164694dn;

/** A fake single-member store for API tests. It runs the real state machine without a log. */
export class MemoryStore implements Store {
  readonly machine = new KvStateMachine();
  readonly #events: MemberEvents = new EventEmitter();
  readonly watches = new MemberWatches(this.machine, this.#events);
  readonly limits = DEFAULT_LIMITS;
  readonly alarms: Alarms = {
    list: () => (this.failureCode === 'NoSpace' ? [MEMBER_ID] : []),
    raise: () => undefined,
    disarm: () => false,
    corruption: { list: () => [], stopsWrites: false, reason: null, raise: () => undefined, disarm: () => false },
  };
  readonly defragment = async (): Promise<void> => undefined;
  #appliedIndex = 0;
  /** If set, every request fails with this code. */
  failureCode: string | null = null;
  /** If set, the member reports that it rejects writes for this reason. */
  noSpaceReason: string | null = null;
  catchUp: StoreStatus['catchUp'] = 'done';
  /** If set, requests hang until their deadline. */
  isStuck = false;
  openSnapshotCount = 0;

  async propose(request: KvRequest, { signal }: ProposeOptions = {}): Promise<StoreResponse> {
    checkRequest(request, this.limits);
    await this.#injectFaults(signal);
    this.#appliedIndex++;
    const result = this.machine.apply({
      term: 7,
      index: this.#appliedIndex,
      origin: { member: 1, boot: 1, sequence: this.#appliedIndex, acknowledgedThrough: this.#appliedIndex - 1 },
      command: encodeKvRequest(request),
    });
    if (result === null) throw new Error('the session table rejected a new proposal');
    this.#events.emit('applied', { index: this.#appliedIndex, revision: this.machine.revision() });
    return { term: 7, index: this.#appliedIndex, result };
  }

  async read(request: KvRequest, options: StoreReadOptions = {}): Promise<StoreResponse> {
    const { result, ...position } = await this.startRead(request, options);
    return { ...position, result: result.type === 'long' ? await readWholeRange(result, options) : result };
  }

  async startRead(request: KvRequest, { serializable = false, signal }: StoreReadOptions = {}): Promise<StartedRead> {
    checkRequest(request, this.limits);
    if (!serializable) await this.#injectFaults(signal);
    const result = this.machine.read(request);
    return {
      term: 7,
      index: this.#appliedIndex,
      result: result.type === 'steps' ? await completeQuery(result, {}) : result,
    };
  }

  async readBarrier({ signal }: CallOptions): Promise<void> {
    await this.#injectFaults(signal);
  }

  findAuthError(): null {
    return null;
  }

  async catchUpForBackup(): Promise<boolean> {
    return true;
  }

  snapshot(): SnapshotEncoder {
    if (this.failureCode !== null) throw new PolderError(this.failureCode, 'injected failure');
    const source = this.machine.openSnapshot();
    this.openSnapshotCount++;
    const close = (): void => {
      this.openSnapshotCount--;
      source.close();
    };
    const read = (maxBytes: number): Uint8Array => source.read(maxBytes);
    return new SnapshotEncoder(
      { index: this.#appliedIndex, term: 7 },
      { index: source.index, read, rest: () => source.rest(), close },
    );
  }

  versions(): VersionsView {
    return this.machine.versions.view();
  }

  origin(): StoreOrigin {
    return { clusterId: CLUSTER_ID, member: 1, term: 7 };
  }

  status(): StoreStatus {
    return {
      clusterId: CLUSTER_ID,
      member: 1,
      name: 'a',
      role: 'leader',
      term: 7,
      leader: this.failureCode === 'NoLeader' ? 0 : 1,
      commitIndex: this.#appliedIndex,
      appliedIndex: this.#appliedIndex,
      lastIndex: this.#appliedIndex,
      revision: this.machine.revision(),
      compactRevision: this.machine.compactRevision(),
      keys: this.machine.keyCount(),
      sizeBytes: this.machine.sizeBytes(),
      isDiskStalled: false,
      isDiskFull: false,
      isRepairing: false,
      isIndexing: false,
      isAuthEnabled: this.machine.auth.enabled,
      authRevision: this.machine.auth.revision,
      isAwaitingPromotion: false,
      quorumOf: protocolOf().quorum,
      isCutOff: this.failureCode === 'NoLeader',
      whyWaiting: null,
      isLogSuspect: false,
      isWaitingWithSuspectLog: false,
      catchUp: this.catchUp,
      noSpace: this.failureCode === 'NoSpace',
      whyNoSpace: this.noSpaceReason,
      rulesVersion: this.machine.rules.agreed,
      quotaBytes: 2 ** 31,
      measureUsedBytes: () => this.machine.sizeBytes(),
      leaderChanges: 1,
      listReachablePeers: () => [],
      listRelayedPeers: () => [],
      whySlow: null,
      configuration: { index: 0, joint: false, nextMember: 2 },
    };
  }

  members(): readonly StoreMember[] {
    return [
      {
        number: 1,
        id: MEMBER_ID,
        name: 'a',
        peerUrls: ['http://127.0.0.1:2380'],
        clientUrls: ['http://127.0.0.1:2379'],
        isLearner: false,
      },
    ];
  }

  async #injectFaults(signal: AbortSignal | undefined): Promise<void> {
    if (this.isStuck) await new Promise((resolve) => signal?.addEventListener('abort', resolve, { once: true }));
    if (this.failureCode !== null) throw new PolderError(this.failureCode, 'injected failure');
    if (signal?.aborted === true) throw new PolderError('Timeout', 'the deadline has passed');
  }
}
