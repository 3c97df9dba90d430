import { expect, test } from 'vitest';
import { checkCausal, type RecordedOperation } from '../verification/checkers/index.ts';
import { MS, RegistersCluster } from '../verification/protocols/registers/manual-cluster.ts';
import type { Level, Tag } from './index.ts';

const SECOND = 1_000 * MS;

/** Client sessions that move from member to member, with a history of their reads and writes. */
class Sessions {
  readonly history: RecordedOperation[] = [];
  readonly #cluster: RegistersCluster;
  readonly #tokens = new Map<number, Uint8Array>();

  constructor(cluster: RegistersCluster) {
    this.#cluster = cluster;
  }

  /** Returns the write's tag: the timestamp that orders it among other writes. */
  write(client: number, member: number, key: string, value: string, level: Level = 'causal'): Tag {
    const write = this.#cluster.write(member, key, value, level, { token: this.#getToken(client) });
    const outcome = this.#awaitOutcome(client, write);
    if (outcome?.type !== 'written') throw new Error(`not written: ${this.#cluster.describeOutcome(write)}`);
    this.#record(client, 'write', key, value);
    return outcome.tag;
  }

  read(client: number, member: number, key: string): void {
    const read = this.#cluster.read(member, key, 'causal', { token: this.#getToken(client) });
    expect(this.#awaitOutcome(client, read)?.type).toBe('read');
    this.#record(client, 'read', key, this.#cluster.describeOutcome(read));
  }

  #getToken(client: number): Uint8Array {
    return this.#tokens.get(client) ?? new Uint8Array(0);
  }

  #awaitOutcome(client: number, request: number) {
    this.#cluster.run(MS);
    const outcome = this.#cluster.outcomes.get(request);
    if (outcome !== undefined && 'token' in outcome && outcome.token !== null) this.#tokens.set(client, outcome.token);
    return outcome;
  }

  #record(process: number, f: string, key: string, value: unknown): void {
    const time = 2 * this.history.length;
    this.history.push({ process, f, key, value, outcome: 'ok', invokedAt: time, completedAt: time + 1 });
  }
}

test('a write is ordered after its cause, even if clock skew exceeds the limit (REG3, G15)', () => {
  const cluster = new RegistersCluster(3);
  cluster.member(1).wallMs += 400;
  cluster.member(2).wallMs -= 400;
  cluster.run(2 * SECOND);
  cluster.partition([3], [1, 2]);
  const sessions = new Sessions(cluster);
  sessions.write(1, 1, 'cause', 'a');
  sessions.write(1, 2, 'effect', 'a');
  sessions.write(2, 3, 'effect', 'b');
  sessions.write(2, 3, 'cause', 'b');
  cluster.heal();
  cluster.run(2 * SECOND);
  sessions.read(1, 2, 'effect');
  sessions.read(2, 3, 'cause');
  expect(cluster.ids.map((id) => cluster.replica(id).status().clock)).toEqual(['trusted', 'trusted', 'trusted']);
  expect(checkCausal(sessions.history, { model: 'CCv' })).toMatchObject({ result: 'valid', violations: [] });
});

test('a restarted member still gives a write a later tag than its cause (REG3, G15)', () => {
  const cluster = new RegistersCluster(3);
  cluster.member(1).wallMs += 400;
  const sessions = new Sessions(cluster);
  const cause = sessions.write(1, 1, 'cause', 'a');
  cluster.crash(2);
  cluster.start(2);
  expect(sessions.write(1, 2, 'effect', 'a').time.physicalMs).toBeGreaterThanOrEqual(cause.time.physicalMs);
});

test('a strong write’s tag exceeds every tag its session has seen, despite skew (REG3, REG10)', () => {
  const cluster = new RegistersCluster(3);
  const sessions = new Sessions(cluster);
  const cause = sessions.write(1, 1, 'cause', 'a');
  cluster.member(2).wallMs -= 60_000;
  expect(sessions.write(1, 2, 'effect', 'a', 'strong').time).toEqual({
    ...cause.time,
    logical: cause.time.logical + 1,
  });
});
