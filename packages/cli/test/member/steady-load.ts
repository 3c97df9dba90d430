/** Generates light load on a cluster during membership changes, and records the clients' history. */

import { setTimeout as sleep } from 'node:timers/promises';
import type { EtcdClient } from '@polder/client/etcd';
import { type OperationOutcome, RecordedClient, Recorder } from '../../src/chaos/recorded-client.ts';
import { createEtcdClient } from '../../src/cluster/clients.ts';
import { clientUrl, readClusterFile } from '../../src/cluster/cluster-file.ts';

const CLIENT_COUNT = 4;
const THINK_TIME_MS = 15;
const OPERATION_TIMEOUT_MS = 2_000;
const ACTIVE_KEY_COUNT = 3;
/** Clients switch to new keys after this many operations, which keeps each key's history short. */
const OPERATIONS_PER_KEY_SET = 150;

export class SteadyLoad {
  readonly recorder = new Recorder();
  readonly #directory: string;
  readonly #acknowledgedWrites = new Map<string, string>();
  #clientLoops: Promise<void>[] = [];
  #isRunning = true;
  #valueCount = 0;

  constructor(directory: string) {
    this.#directory = directory;
  }

  /** Acknowledged writes of keys that are written only once. */
  get acknowledgedWrites(): ReadonlyMap<string, string> {
    return this.#acknowledgedWrites;
  }

  start(): void {
    this.#clientLoops = Array.from({ length: CLIENT_COUNT }, (_, clientIndex) => this.#runClient(clientIndex));
  }

  async stop(): Promise<void> {
    this.#isRunning = false;
    await Promise.all(this.#clientLoops);
  }

  /** Stops the clients, then reads all acknowledged keys from a remaining member. */
  async stopAndReadBack(): Promise<void> {
    await this.stop();
    const connection = createEtcdClient([this.#memberUrl(0)]);
    const client = new RecordedClient(this.recorder);
    for (const key of this.#acknowledgedWrites.keys()) await client.read(connection, key, OPERATION_TIMEOUT_MS);
    connection.close();
  }

  /** Runs one client, which fails over to the next member after each error. */
  async #runClient(clientIndex: number): Promise<void> {
    const client = new RecordedClient(this.recorder);
    let memberIndex = clientIndex;
    let connection = createEtcdClient([this.#memberUrl(memberIndex)]);
    while (this.#isRunning) {
      const outcome = await (clientIndex === 0
        ? this.#writeUniqueKey(client, connection)
        : this.#accessRegister(client, connection));
      await sleep(THINK_TIME_MS);
      if (outcome.type === 'ok' || (outcome.type === 'fail' && outcome.failure === null)) continue;
      connection.close();
      connection = createEtcdClient([this.#memberUrl(++memberIndex)]);
    }
    connection.close();
  }

  async #writeUniqueKey(client: RecordedClient, connection: EtcdClient): Promise<OperationOutcome> {
    const value = `v${++this.#valueCount}`;
    const key = `once/${value}`;
    const outcome = await client.write(connection, key, value, OPERATION_TIMEOUT_MS);
    if (outcome.type === 'ok') this.#acknowledgedWrites.set(key, value);
    return outcome;
  }

  #accessRegister(client: RecordedClient, connection: EtcdClient): Promise<OperationOutcome> {
    const keySet = Math.floor(this.recorder.events.length / 2 / OPERATIONS_PER_KEY_SET);
    const sequence = ++this.#valueCount;
    const key = `register/${keySet}/${sequence % ACTIVE_KEY_COUNT}`;
    return sequence % 2 === 0
      ? client.read(connection, key, OPERATION_TIMEOUT_MS)
      : client.write(connection, key, `v${sequence}`, OPERATION_TIMEOUT_MS);
  }

  #memberUrl(index: number): string {
    const file = readClusterFile(this.#directory);
    const member = file?.members[index % file.members.length];
    if (file === null || member === undefined) throw new Error('expected the cluster to have members');
    return clientUrl(file, member);
  }
}
