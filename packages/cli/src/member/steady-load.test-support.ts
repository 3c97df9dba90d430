/** A light load on a cluster whose members change. Records the history of the clients. */

import { setTimeout as sleep } from 'node:timers/promises';
import type { EtcdClient } from '@polder/client/etcd';
import { type OperationOutcome, RecordedClient, Recorder } from '../chaos/recorded-client.ts';
import { clientFor } from '../cluster/clients.ts';
import { clientUrl, readClusterFile } from '../cluster/cluster-file.ts';

const CLIENTS = 4;
const THINK_MS = 15;
const OPERATION_TIMEOUT_MS = 2_000;
const KEYS_AT_A_TIME = 3;
/** Clients switch to new keys after this many operations, which keeps histories short. */
const OPERATIONS_PER_GROUP = 150;

export class SteadyLoad {
  readonly recorder = new Recorder();
  readonly #directory: string;
  readonly #acknowledged = new Map<string, string>();
  #loops: Promise<void>[] = [];
  #runs = true;
  #values = 0;

  constructor(directory: string) {
    this.#directory = directory;
  }

  /** Acknowledged writes of keys that are written only once. */
  get acknowledged(): ReadonlyMap<string, string> {
    return this.#acknowledged;
  }

  start(): void {
    this.#loops = Array.from({ length: CLIENTS }, (_, n) => this.#loop(n));
  }

  async stop(): Promise<void> {
    this.#runs = false;
    await Promise.all(this.#loops);
  }

  /** Stops the clients, then reads all acknowledged keys from a remaining member. */
  async end(): Promise<void> {
    await this.stop();
    const member = clientFor([this.#url(0)]);
    const client = new RecordedClient(this.recorder);
    for (const key of this.#acknowledged.keys()) await client.read(member, key, OPERATION_TIMEOUT_MS);
    member.close();
  }

  /** Runs a client. After a failure it changes to another of the present members. */
  async #loop(n: number): Promise<void> {
    const client = new RecordedClient(this.recorder);
    let at = n;
    let member = clientFor([this.#url(at)]);
    while (this.#runs) {
      const outcome = await (n === 0 ? this.#writeOnce(client, member) : this.#register(client, member));
      await sleep(THINK_MS);
      if (outcome.type === 'ok' || (outcome.type === 'fail' && outcome.failure === null)) continue;
      member.close();
      member = clientFor([this.#url(++at)]);
    }
    member.close();
  }

  async #writeOnce(client: RecordedClient, member: EtcdClient): Promise<OperationOutcome> {
    const value = `v${++this.#values}`;
    const key = `once/${value}`;
    const outcome = await client.write(member, key, value, OPERATION_TIMEOUT_MS);
    if (outcome.type === 'ok') this.#acknowledged.set(key, value);
    return outcome;
  }

  #register(client: RecordedClient, member: EtcdClient): Promise<OperationOutcome> {
    const group = Math.floor(this.recorder.events.length / 2 / OPERATIONS_PER_GROUP);
    const turn = ++this.#values;
    const key = `register/${group}/${turn % KEYS_AT_A_TIME}`;
    return turn % 2 === 0
      ? client.read(member, key, OPERATION_TIMEOUT_MS)
      : client.write(member, key, `v${turn}`, OPERATION_TIMEOUT_MS);
  }

  #url(at: number): string {
    const file = readClusterFile(this.#directory);
    const member = file?.members[at % file.members.length];
    if (file === null || member === undefined) throw new Error('the cluster has members');
    return clientUrl(file, member);
  }
}
