import { expect, test } from 'vitest';
import { checkCausal, type RecordedOperation } from '../verification/checkers/index.ts';
import { MS, RegistersCluster } from '../verification/protocols/registers/manual-cluster.ts';
import type { Level, Tag } from './index.ts';

const SECOND = 1_000 * MS;

/** Clients whose sessions change from member to member, and what they read and wrote. */
class Sessions {
  readonly history: RecordedOperation[] = [];
  readonly #three: RegistersCluster;
  readonly #tokens = new Map<number, Uint8Array>();

  constructor(three: RegistersCluster) {
    this.#three = three;
  }

  write(client: number, member: number, key: string, value: string, level: Level = 'causal'): Tag {
    const write = this.#three.write(member, key, value, level, { token: this.#tokenOf(client) });
    const outcome = this.#end(client, write);
    if (outcome?.type !== 'written') throw new Error(`not written: ${this.#three.told(write)}`);
    this.#record(client, 'write', key, value);
    return outcome.tag;
  }

  read(client: number, member: number, key: string): void {
    const read = this.#three.read(member, key, 'causal', { token: this.#tokenOf(client) });
    expect(this.#end(client, read)?.type).toBe('read');
    this.#record(client, 'read', key, this.#three.told(read));
  }

  #tokenOf(client: number): Uint8Array {
    return this.#tokens.get(client) ?? new Uint8Array(0);
  }

  #end(client: number, request: number) {
    this.#three.run(MS);
    const outcome = this.#three.answers.get(request);
    if (outcome !== undefined && 'token' in outcome && outcome.token !== null) this.#tokens.set(client, outcome.token);
    return outcome;
  }

  #record(process: number, f: string, key: string, value: unknown): void {
    const at = 2 * this.history.length;
    this.history.push({ process, f, key, value, outcome: 'ok', invokedAt: at, completedAt: at + 1 });
  }
}

test('a write wins over the write that caused it, even if their members’ clocks differ by more than the limit (REG3, G15)', () => {
  const three = new RegistersCluster(3);
  three.member(1).wallMs += 400;
  three.member(2).wallMs -= 400;
  three.run(2 * SECOND);
  three.partition([3], [1, 2]);
  const sessions = new Sessions(three);
  sessions.write(1, 1, 'cause', 'a');
  sessions.write(1, 2, 'effect', 'a');
  sessions.write(2, 3, 'effect', 'b');
  sessions.write(2, 3, 'cause', 'b');
  three.heal();
  three.run(2 * SECOND);
  sessions.read(1, 2, 'effect');
  sessions.read(2, 3, 'cause');
  expect(three.ids.map((id) => three.replica(id).status().clock)).toEqual(['trusted', 'trusted', 'trusted']);
  expect(checkCausal(sessions.history, { model: 'CCv' })).toMatchObject({ result: 'valid', violations: [] });
});

test('a restarted member still gives a write a later tag than its cause (REG3, G15)', () => {
  const three = new RegistersCluster(3);
  three.member(1).wallMs += 400;
  const sessions = new Sessions(three);
  const cause = sessions.write(1, 1, 'cause', 'a');
  three.crash(2);
  three.start(2);
  expect(sessions.write(1, 2, 'effect', 'a').time.physicalMs).toBeGreaterThanOrEqual(cause.time.physicalMs);
});

test('a strong write at a member with a wrong clock gets a later tag than everything its session has seen (REG3, REG10)', () => {
  const three = new RegistersCluster(3);
  const sessions = new Sessions(three);
  const cause = sessions.write(1, 1, 'cause', 'a');
  three.member(2).wallMs -= 60_000;
  expect(sessions.write(1, 2, 'effect', 'a', 'strong').time).toEqual({
    ...cause.time,
    logical: cause.time.logical + 1,
  });
});
