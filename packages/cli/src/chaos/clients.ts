/** Clients that read and write during faults, and record their history. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { EtcdClient } from '@polder/client/etcd';
import type { HistoryEvent } from '@polder/core/checkers';
import type { RevisionChecker } from '@polder/core/checkers/internal';
import { createEtcdClient } from '../cluster/clients.ts';
import { type CompletedWrite, type OperationOutcome, RecordedClient, Recorder } from './recorded-client.ts';
import { expectEventually } from './script.ts';

const REGISTER_CLIENTS = 5;
const ACTIVE_KEYS = 4;
/** Clients switch to new keys after this time. Short per-key histories keep the linearizability check fast. */
const KEY_ROTATION_MS = 3_000;
const THINK_MS = 20;
const WRITE_ONCE_THINK_MS = 60;
const FAILURE_DELAY_MS = 150;
const OPERATION_TIMEOUT_MS = 1_500;
/** Number of concurrent clients in `findLostWrites`. */
const READERS = 8;

interface Member {
  readonly name: string;
  readonly url: string;
}

/** An acknowledged write to a write-once key. `memberName` is the member that acknowledged the write. */
interface AcknowledgedWrite {
  readonly memberName: string;
  readonly key: string;
  readonly value: string;
}

interface ClientsOptions {
  /** Receives the revision of each write. */
  readonly revisionLog?: Pick<RevisionChecker, 'highestRevision' | 'add'>;
  /** Whether some values are padded to be large. Default: false, so that the values stay readable. */
  readonly padsValues?: boolean;
}

export class Clients {
  readonly #recorder = new Recorder();
  readonly #members: readonly Member[];
  readonly #prefix: string;
  readonly #revisionLog: ClientsOptions['revisionLog'];
  readonly #padsValues: boolean;
  readonly #startedMs = performance.now();
  /** The acknowledged value of each write-once key. Every key must still hold its value at the end of the run. */
  readonly #acknowledgedValues = new Map<string, string>();
  readonly #keys = new Set<string>();
  #clientLoops: Promise<void>[] = [];
  #isRunning = false;
  #valueCount = 0;

  constructor(members: readonly Member[], prefix: string, { revisionLog, padsValues = false }: ClientsOptions = {}) {
    this.#padsValues = padsValues;
    this.#members = members;
    this.#prefix = prefix;
    this.#revisionLog = revisionLog;
  }

  get history(): readonly HistoryEvent[] {
    return this.#recorder.events;
  }

  get acknowledgedValues(): ReadonlyMap<string, string> {
    return this.#acknowledgedValues;
  }

  get keys(): ReadonlySet<string> {
    return this.#keys;
  }

  /** Starts the background clients, spread over all members. They run until `pause` is called. */
  start(): void {
    this.#isRunning = true;
    const loops = Array.from({ length: REGISTER_CLIENTS }, (_, n) =>
      this.#runClient(n, THINK_MS, this.#newRegisterOperation()),
    );
    this.#clientLoops = [
      ...loops,
      this.#runClient(
        REGISTER_CLIENTS,
        WRITE_ONCE_THINK_MS,
        async (...args) => (await this.#writeOnce(...args, OPERATION_TIMEOUT_MS)).outcome,
      ),
    ];
  }

  /** Stops the clients, and waits for their operations in progress. */
  async pause(): Promise<void> {
    this.#isRunning = false;
    await Promise.all(this.#clientLoops);
  }

  /** Runs `operate` with a new client that is connected to one member. */
  async withClient<T>(
    { url }: Member,
    operate: (client: RecordedClient, connection: EtcdClient) => Promise<T>,
  ): Promise<T> {
    const connection = createEtcdClient([url]);
    try {
      return await operate(new RecordedClient(this.#recorder, this.#padsValues), connection);
    } finally {
      connection.close();
    }
  }

  /** Tries once to write a new key. Returns null if the member did not acknowledge it. */
  async write(member: Member, timeoutMs: number): Promise<AcknowledgedWrite | null> {
    const { key, value, outcome } = await this.withClient(member, (...args) => this.#writeOnce(...args, timeoutMs));
    return outcome.type === 'ok' ? { memberName: member.name, key, value } : null;
  }

  /** Writes to all `members` concurrently, with retries, and returns the first acknowledged write. */
  async writeUntilAcknowledged(
    members: readonly Member[],
    timeoutMs = OPERATION_TIMEOUT_MS,
  ): Promise<AcknowledgedWrite> {
    let firstAck: AcknowledgedWrite | null = null;
    const describeFailure = (): string => `no write is acknowledged by ${members.map(({ name }) => name).join(', ')}`;
    const attempts = members.map((member) =>
      this.withClient(member, (client, connection) =>
        expectEventually(async () => {
          if (firstAck !== null) return firstAck;
          const { key, value, outcome } = await this.#writeOnce(client, connection, timeoutMs);
          if (outcome.type === 'ok') firstAck ??= { memberName: member.name, key, value };
          return firstAck;
        }, describeFailure),
      ),
    );
    return Promise.race(attempts);
  }

  readWithRetries(member: Member, key: string): Promise<string | null> {
    return this.withClient(member, (...args) => readWithRetries(...args, key));
  }

  /**
   * Reads all keys, and returns a message for each acknowledged write that is lost. The reads are added to the history,
   * so a lost write also violates linearizability.
   */
  async findLostWrites(): Promise<string[]> {
    const keys = [...this.#keys];
    const lostWrites: string[] = [];
    const readKeys = async (client: RecordedClient, connection: EtcdClient): Promise<void> => {
      for (let key = keys.pop(); key !== undefined; key = keys.pop()) {
        const actual = await readWithRetries(client, connection, key);
        const expected = this.#acknowledgedValues.get(key);
        if (expected !== undefined && actual !== expected) lostWrites.push(`${key} = ${expected}, read ${actual}`);
      }
    };
    const members = this.#members;
    await Promise.all(
      Array.from({ length: READERS }, (_, n) => this.withClient(members[n % members.length] as Member, readKeys)),
    );
    return lostWrites;
  }

  /** Runs a client, which fails over to the next member after an error. */
  async #runClient(
    clientIndex: number,
    thinkMs: number,
    operate: (client: RecordedClient, connection: EtcdClient) => Promise<OperationOutcome>,
  ): Promise<void> {
    const client = new RecordedClient(this.#recorder, this.#padsValues);
    const members = this.#members.map(({ name, url }) => ({ name, client: createEtcdClient([url]) }));
    let memberIndex = clientIndex % members.length;
    while (this.#isRunning) {
      const { name, client: connection } = members[memberIndex] as (typeof members)[number];
      const minRevision = this.#revisionLog?.highestRevision(name) ?? 0;
      const outcome = await operate(client, connection);
      if (outcome.type === 'ok' && outcome.write !== undefined) this.#reportWrite(name, minRevision, outcome.write);
      // `info` is an unknown outcome. A `fail` without a `failure` is only a compare-and-set that did not match.
      const hasFailed = outcome.type === 'info' || (outcome.type === 'fail' && outcome.failure !== null);
      if (hasFailed) memberIndex = (memberIndex + 1) % members.length;
      await sleep(hasFailed ? FAILURE_DELAY_MS : thinkMs);
    }
    for (const member of members) member.client.close();
  }

  /** Adds a write to the revision log. The write is logged as a read that saw the new value at the write's revision. */
  #reportWrite(member: string, minRevision: number, { key, value, revision }: CompletedWrite): void {
    const answer = { revision, kvs: [{ key, value, modRevision: revision }] };
    this.#revisionLog?.add({ type: 'read', member, atLeast: minRevision, asked: { key }, answer });
  }

  /**
   * Returns a function that performs one random read, write or compare-and-set on the current keys. Every written value
   * is unique.
   */
  #newRegisterOperation(): (client: RecordedClient, connection: EtcdClient) => Promise<OperationOutcome> {
    const lastSeenValues = new Map<string, string>();
    return async (client, connection) => {
      const rotation = Math.floor((performance.now() - this.#startedMs) / KEY_ROTATION_MS);
      const key = `${this.#prefix}register/${rotation}/${Math.floor(Math.random() * ACTIVE_KEYS)}`;
      this.#keys.add(key);
      const operationChoice = Math.random();
      const lastSeen = lastSeenValues.get(key);
      let outcome: OperationOutcome;
      if (operationChoice < 0.3) {
        this.#valueCount++;
        outcome = await client.write(connection, key, `v${this.#valueCount}`, OPERATION_TIMEOUT_MS);
      } else if (operationChoice < 0.6 && lastSeen !== undefined) {
        this.#valueCount++;
        outcome = await client.cas(connection, key, lastSeen, `v${this.#valueCount}`, OPERATION_TIMEOUT_MS);
      } else {
        outcome = await client.read(connection, key, OPERATION_TIMEOUT_MS);
      }
      if (outcome.type === 'ok' && outcome.value !== null) lastSeenValues.set(key, outcome.value);
      else lastSeenValues.delete(key);
      return outcome;
    };
  }

  /** Writes a key that nobody else writes. An acknowledged value must still be there at the end of the run. */
  async #writeOnce(client: RecordedClient, connection: EtcdClient, timeoutMs: number) {
    const value = `v${++this.#valueCount}`;
    const key = `${this.#prefix}once/${String(this.#valueCount).padStart(6, '0')}`;
    this.#keys.add(key);
    const outcome = await client.write(connection, key, value, timeoutMs);
    if (outcome.type === 'ok') this.#acknowledgedValues.set(key, value);
    return { key, value, outcome };
  }
}

/** Retries a read until it succeeds. A single attempt may time out on a busy machine. */
async function readWithRetries(client: RecordedClient, connection: EtcdClient, key: string): Promise<string | null> {
  let lastError = 'refused';
  const attempt = async (): Promise<{ readonly value: string | null } | null> => {
    const outcome = await client.read(connection, key, OPERATION_TIMEOUT_MS);
    if (outcome.type === 'ok') return outcome;
    lastError = outcome.failure?.message ?? lastError;
    return null;
  };
  return (await expectEventually(attempt, () => `${key} cannot be read: ${lastError}`)).value;
}
