/**
 * A client that is pinned to one member. It watches all keys and makes serializable reads. Neither needs a leader, so
 * the client observes the member's local state as soon as the member starts serving.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import * as rpc from '@polder/client/internal/generated/etcdserverpb/rpc';
import { type Event, Event_EventType as EventType } from '@polder/client/internal/generated/mvccpb/kv';
import { GrpcClient } from '@polder/client/internal/grpc/client';
import { GrpcCode, GrpcError } from '@polder/client/internal/grpc/status';
import type { ReportedChange } from '@polder/core/checkers/internal';
import { fetchStatus } from '../cluster/member-http.ts';
import { createMessage } from '../create-message.ts';
import { decodeValue } from './recorded-client.ts';
import type { RevisionLog } from './revision-log.ts';

const CONNECT_TIMEOUT_MS = 1_000;
/** The retry delay is short, because a newly started member may serve stale data for only a fraction of a second. */
const RETRY_MS = 50;
const READ_EVERY_MS = 100;
const READ_TIMEOUT_MS = 1_000;
/** How long `#runShortWatches` keeps each watch open. */
const SHORT_WATCH_MS = 1_000;

const ALL_KEYS = { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) };
const decoder = new TextDecoder();
const encoder = new TextEncoder();

export class MemberListener {
  readonly #name: string;
  readonly #url: URL;
  readonly #log: RevisionLog;

  constructor({ name, url }: { readonly name: string; readonly url: string }, log: RevisionLog) {
    this.#name = name;
    this.#url = new URL(url);
    this.#log = log;
  }

  /** Listens until the signal aborts, across restarts of the member. */
  async listen(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const { hostname, port } = this.#url;
      const client = await GrpcClient.connect(hostname, Number(port), CONNECT_TIMEOUT_MS).catch(() => null);
      if (client !== null) await this.#listenTo(client, signal);
      await sleep(RETRY_MS);
    }
  }

  async #listenTo(client: GrpcClient, signal: AbortSignal): Promise<void> {
    await this.#waitUntilServing(client, signal);
    const stopController = new AbortController();
    const stopSignal = AbortSignal.any([signal, stopController.signal]);
    const tasks = [
      this.#resumeWatch(client, stopSignal),
      this.#runShortWatches(client, stopSignal),
      this.#runReads(client, stopSignal),
    ].map((task) =>
      task
        .catch((error: unknown) => {
          if (!(error instanceof GrpcError)) throw error;
        })
        .finally(() => stopController.abort()),
    );
    await Promise.all(tasks);
    await client.close();
  }

  /**
   * Waits until the member is serving. The catch-up status `alone` means that the member started serving without
   * catching up with its peers. That status is logged, because the member's reads may then be stale.
   */
  async #waitUntilServing(client: GrpcClient, signal: AbortSignal): Promise<void> {
    while (!signal.aborted && !client.closed) {
      const status = await fetchStatus(this.#url.origin);
      if (status?.catchUp === 'alone') this.#log.add({ type: 'alone', member: this.#name });
      if (status !== null && status.catchUp !== 'underWay') return;
      await sleep(RETRY_MS);
    }
  }

  /** Resumes the long-lived watch where it left off. This watch must deliver every event of the run. */
  #resumeWatch(client: GrpcClient, signal: AbortSignal): Promise<void> {
    return this.#watch(client, this.#name, this.#log.resumeRevision(this.#name), signal);
  }

  /** Repeatedly opens short watches from the current revision. */
  async #runShortWatches(client: GrpcClient, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await this.#watch(
        client,
        `${this.#name} new`,
        null,
        AbortSignal.any([signal, AbortSignal.timeout(SHORT_WATCH_MS)]),
      );
    }
  }

  async #watch(client: GrpcClient, watchName: string, fromRevision: number | null, signal: AbortSignal): Promise<void> {
    const minRevision = this.#log.highestRevision(this.#name);
    const value = createMessage(rpc.WatchCreateRequest, { ...ALL_KEYS, startRevision: BigInt(fromRevision ?? 0) });
    const request = rpc.WatchRequest.encode({ requestUnion: { $case: 'createRequest', value } }).finish();
    for await (const bytes of client.stream('/etcdserverpb.Watch/Watch', request, { signal })) {
      const { header, created, events, canceled, cancelReason } = rpc.WatchResponse.decode(bytes);
      if (canceled) throw new GrpcError(GrpcCode.unavailable, cancelReason);
      if (created) {
        const revision = Number(header?.revision);
        this.#log.add({
          type: 'watch',
          watch: watchName,
          member: this.#name,
          atLeast: minRevision,
          from: fromRevision,
          revision,
        });
      } else if (events.length > 0) {
        const changes = events.map(toChange);
        // Use the last event's revision. The header may name a later revision, whose events are still to come.
        this.#log.add({ type: 'changes', watch: watchName, changes, through: changes.at(-1)?.revision ?? 0 });
      }
    }
  }

  /** Alternates between reading the newest key, and reading an older key at a past revision. */
  async #runReads(client: GrpcClient, signal: AbortSignal): Promise<void> {
    for (let iteration = 0; !signal.aborted; iteration++) {
      const { watchedRevision } = this.#log;
      const revision = iteration % 2 === 0 ? undefined : 1 + Math.floor(Math.random() * watchedRevision);
      const key = this.#log.keyChangedAt(revision ?? watchedRevision);
      if (key !== null) await this.#readOnce(client, key, revision, signal);
      await sleep(READ_EVERY_MS);
    }
  }

  async #readOnce(client: GrpcClient, key: string, revision: number | undefined, signal: AbortSignal): Promise<void> {
    const minRevision = this.#log.highestRevision(this.#name);
    const request = createMessage(rpc.RangeRequest, {
      key: encoder.encode(key),
      revision: BigInt(revision ?? 0),
      serializable: true,
    });
    const message = rpc.RangeRequest.encode(request).finish();
    const bytes = await client
      .call('/etcdserverpb.KV/Range', message, { timeoutMs: READ_TIMEOUT_MS, signal })
      .catch((error: unknown) => {
        // The member has not reached that revision yet.
        if (error instanceof GrpcError && error.code === GrpcCode.outOfRange) return null;
        throw error;
      });
    if (bytes === null) return;
    const { header, kvs } = rpc.RangeResponse.decode(bytes);
    const response = {
      revision: Number(header?.revision),
      kvs: kvs.map((kv) => ({ key, value: decodeValue(kv.value), modRevision: Number(kv.modRevision) })),
    };
    const query = revision === undefined ? { key } : { key, revision };
    this.#log.add({ type: 'read', member: this.#name, atLeast: minRevision, asked: query, answer: response });
  }
}

function toChange({ type, kv }: Event): ReportedChange {
  const value = type === EventType.DELETE ? null : decodeValue(kv?.value);
  return { revision: Number(kv?.modRevision), key: decoder.decode(kv?.key), value };
}
