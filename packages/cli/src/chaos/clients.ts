/** Clients that read and write during faults, and record their history. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { EtcdClient } from '@polder/client/etcd';
import type { HistoryEvent, ToldRevisions } from '@polder/core/checkers';
import { clientFor } from '../cluster/clients.ts';
import { type OperationOutcome, RecordedClient, Recorder, type Written } from './recorded-client.ts';
import { expectEventually } from './script.ts';

const REGISTER_CLIENTS = 5;
const KEYS_AT_A_TIME = 4;
/** Clients switch to new keys after this time. Short histories keep the search for a violation fast. */
const KEY_GROUP_MS = 3_000;
const THINK_MS = 20;
const LEDGER_THINK_MS = 60;
const AFTER_FAILURE_MS = 150;
const OPERATION_TIMEOUT_MS = 1_500;
const READERS = 8;

interface Member {
  readonly name: string;
  readonly url: string;
}

/** An acknowledged write to a key that nobody else writes. `by`: the member's name. */
interface Acknowledged {
  readonly by: string;
  readonly key: string;
  readonly value: string;
}

interface ClientsOptions {
  /** Receives the revision of each write. */
  readonly told?: Pick<ToldRevisions, 'newest' | 'add'>;
  /** Whether some values are padded to be large. Default: false, so that the values stay readable. */
  readonly padsValues?: boolean;
}

export class Clients {
  readonly #recorder = new Recorder();
  readonly #members: readonly Member[];
  readonly #prefix: string;
  readonly #told: ClientsOptions['told'];
  readonly #padsValues: boolean;
  readonly #startedMs = performance.now();
  /** Keys that are written only once, with their value. Each must still have it at the end. */
  readonly #ledger = new Map<string, string>();
  readonly #keys = new Set<string>();
  #clients: Promise<void>[] = [];
  #running = false;
  #values = 0;

  constructor(members: readonly Member[], prefix: string, { told, padsValues = false }: ClientsOptions = {}) {
    this.#padsValues = padsValues;
    this.#members = members;
    this.#prefix = prefix;
    this.#told = told;
  }

  get history(): readonly HistoryEvent[] {
    return this.#recorder.events;
  }

  get ledger(): ReadonlyMap<string, string> {
    return this.#ledger;
  }

  get keys(): ReadonlySet<string> {
    return this.#keys;
  }

  /** Starts clients that use all members until `pause`. */
  start(): void {
    this.#running = true;
    const loops = Array.from({ length: REGISTER_CLIENTS }, (_, n) => this.#loop(n, THINK_MS, this.#registers()));
    this.#clients = [
      ...loops,
      this.#loop(
        REGISTER_CLIENTS,
        LEDGER_THINK_MS,
        async (...both) => (await this.#writeOnce(...both, OPERATION_TIMEOUT_MS)).outcome,
      ),
    ];
  }

  /** Stops the clients, and waits for their operations in progress. */
  async pause(): Promise<void> {
    this.#running = false;
    await Promise.all(this.#clients);
  }

  /** Runs `operate` with a new client that is connected to one member. */
  async at<T>({ url }: Member, operate: (client: RecordedClient, member: EtcdClient) => Promise<T>): Promise<T> {
    const member = clientFor([url]);
    try {
      return await operate(new RecordedClient(this.#recorder, this.#padsValues), member);
    } finally {
      member.close();
    }
  }

  /** Tries once to write a new key. Returns null if the member did not acknowledge it. */
  async write(member: Member, timeoutMs: number): Promise<Acknowledged | null> {
    const { key, value, outcome } = await this.at(member, (...both) => this.#writeOnce(...both, timeoutMs));
    return outcome.type === 'ok' ? { by: member.name, key, value } : null;
  }

  /** Writes to all `members` concurrently, with retries, and returns the first acknowledged write. */
  async writeUntilAcknowledged(members: readonly Member[], timeoutMs = OPERATION_TIMEOUT_MS): Promise<Acknowledged> {
    let first: Acknowledged | null = null;
    const missing = (): string => `no write is acknowledged by ${members.map(({ name }) => name).join(', ')}`;
    const attempts = members.map((member) =>
      this.at(member, (client, connection) =>
        expectEventually(async () => {
          if (first !== null) return first;
          const { key, value, outcome } = await this.#writeOnce(client, connection, timeoutMs);
          if (outcome.type === 'ok') first ??= { by: member.name, key, value };
          return first;
        }, missing),
      ),
    );
    return Promise.race(attempts);
  }

  untilRead(member: Member, key: string): Promise<string | null> {
    return this.at(member, (...both) => untilRead(...both, key));
  }

  /**
   * Reads all keys, and returns a message for each acknowledged write that is lost. The reads are added to the history,
   * so a lost write also violates linearizability.
   */
  async lostWrites(): Promise<string[]> {
    const keys = [...this.#keys];
    const lost: string[] = [];
    const read = async (client: RecordedClient, member: EtcdClient): Promise<void> => {
      for (let key = keys.pop(); key !== undefined; key = keys.pop()) {
        const found = await untilRead(client, member, key);
        const wanted = this.#ledger.get(key);
        if (wanted !== undefined && found !== wanted) lost.push(`${key} = ${wanted}, read ${found}`);
      }
    };
    const members = this.#members;
    await Promise.all(Array.from({ length: READERS }, (_, n) => this.at(members[n % members.length] as Member, read)));
    return lost;
  }

  /** Runs a client, which fails over to the next member after an error. */
  async #loop(
    n: number,
    thinkMs: number,
    operate: (client: RecordedClient, member: EtcdClient) => Promise<OperationOutcome>,
  ): Promise<void> {
    const client = new RecordedClient(this.#recorder, this.#padsValues);
    const members = this.#members.map(({ name, url }) => ({ name, client: clientFor([url]) }));
    let at = n % members.length;
    while (this.#running) {
      const { name, client: member } = members[at] as (typeof members)[number];
      const atLeast = this.#told?.newest(name) ?? 0;
      const outcome = await operate(client, member);
      if (outcome.type === 'ok' && outcome.written !== undefined) this.#reportWrite(name, atLeast, outcome.written);
      const failed = outcome.type === 'info' || (outcome.type === 'fail' && outcome.failure !== null);
      if (failed) at = (at + 1) % members.length;
      await sleep(failed ? AFTER_FAILURE_MS : thinkMs);
    }
    for (const member of members) member.client.close();
  }

  /** Reports a write as a read of its key at the write's revision. */
  #reportWrite(member: string, atLeast: number, { key, value, revision }: Written): void {
    const answer = { revision, kvs: [{ key, value, modRevision: revision }] };
    this.#told?.add({ type: 'read', member, atLeast, asked: { key }, answer });
  }

  /** Returns random reads, writes and compare-and-sets on the current keys. Every written value is unique. */
  #registers(): (client: RecordedClient, member: EtcdClient) => Promise<OperationOutcome> {
    const seen = new Map<string, string>();
    return async (client, member) => {
      const group = Math.floor((performance.now() - this.#startedMs) / KEY_GROUP_MS);
      const key = `${this.#prefix}register/${group}/${Math.floor(Math.random() * KEYS_AT_A_TIME)}`;
      this.#keys.add(key);
      const dice = Math.random();
      const old = seen.get(key);
      let outcome: OperationOutcome;
      if (dice < 0.3) {
        this.#values++;
        outcome = await client.write(member, key, `v${this.#values}`, OPERATION_TIMEOUT_MS);
      } else if (dice < 0.6 && old !== undefined) {
        this.#values++;
        outcome = await client.cas(member, key, old, `v${this.#values}`, OPERATION_TIMEOUT_MS);
      } else {
        outcome = await client.read(member, key, OPERATION_TIMEOUT_MS);
      }
      if (outcome.type === 'ok' && outcome.value !== null) seen.set(key, outcome.value);
      else seen.delete(key);
      return outcome;
    };
  }

  /** Writes a key that nobody else writes. If that is acknowledged, the key must have the value at the end. */
  async #writeOnce(client: RecordedClient, member: EtcdClient, timeoutMs: number) {
    const value = `v${++this.#values}`;
    const key = `${this.#prefix}once/${String(this.#values).padStart(6, '0')}`;
    this.#keys.add(key);
    const outcome = await client.write(member, key, value, timeoutMs);
    if (outcome.type === 'ok') this.#ledger.set(key, value);
    return { key, value, outcome };
  }
}

/** Retries a read until it succeeds. A single attempt may time out on a busy machine. */
async function untilRead(client: RecordedClient, member: EtcdClient, key: string): Promise<string | null> {
  let why = 'refused';
  const attempt = async (): Promise<{ readonly value: string | null } | null> => {
    const outcome = await client.read(member, key, OPERATION_TIMEOUT_MS);
    if (outcome.type === 'ok') return outcome;
    why = outcome.failure?.message ?? why;
    return null;
  };
  return (await expectEventually(attempt, () => `${key} cannot be read: ${why}`)).value;
}
