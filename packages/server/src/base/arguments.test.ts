import { describe, expect, it } from 'vitest';
import { type MemberOptions, type ReplicatedOptions, startMember, startReplicated } from '../index.ts';
import { deepClone } from './deep-clone.ts';

async function tryStart(options: object): Promise<unknown> {
  return startMember(options as MemberOptions).then(
    () => 'started',
    (error: unknown) => error,
  );
}

describe('starting a member', () => {
  it('fails for an unknown option, and suggests the most similar one', async () => {
    const tls = { certFile: 'a', keyFile: 'b', trustedCaFile: 'c' };
    expect(await tryStart({ peerTLS: tls })).toMatchObject({
      code: 'InvalidOptions',
      message: 'options has no field "peerTLS": you may mean peerTls. The member was not started.',
    });
    const cases: readonly [object, string][] = [
      [{ timing: { heartbeatMs: 5 } }, 'options.timing has no field "heartbeatMs": you may mean heartbeatUs'],
      [{ peerTls: { ...tls, caFile: 'x' } }, 'options.peerTls has no field "caFile"'],
      [{ members: [{ name: 'a', id: 1, port: 5 }], name: 'a' }, 'options.members[0] has no field "port"'],
      [{ quotaBytes: '2GB' }, 'options.quotaBytes must be a number of bytes, but is "2GB"'],
      [{ peerTls: { certFile: 'a' } }, 'options.peerTls lacks keyFile'],
    ];
    for (const [options, message] of cases) {
      expect(await tryStart(options)).toMatchObject({
        code: 'InvalidOptions',
        message: expect.stringContaining(message),
      });
    }
  });

  it('fails if startReplicated gets unknown options or lacks required ones', async () => {
    const stateMachine = () => ({ apply: () => 0, snapshot: () => 0, restore: () => {}, view: () => 0 });
    const options = { stateMachine, verifyDeterminsm: true } as unknown as ReplicatedOptions<
      string,
      number,
      number,
      number
    >;
    await expect(startReplicated(options)).rejects.toMatchObject({
      message: expect.stringMatching(/you may mean verifyDeterminism/),
    });
    const emptyOptions = {} as unknown as typeof options;
    await expect(startReplicated(emptyOptions)).rejects.toMatchObject({
      message: expect.stringMatching(/options lacks stateMachine/),
    });
  });
});

describe('deepClone', () => {
  it('shares no mutable part with the original, even with cycles', () => {
    const bytes = Buffer.from('abc');
    const original = {
      bytes,
      list: [{ bytes }],
      map: new Map([['key', { bytes }]]),
      set: new Set([1]),
      self: null as unknown,
    };
    original.self = original;
    const copy = deepClone(original);
    bytes.fill(0);
    original.list.pop();
    expect([copy.bytes, copy.list[0]?.bytes, copy.map.get('key')?.bytes].map(String)).toEqual(
      Array(3).fill('97,98,99'),
    );
    expect(copy.self).toBe(copy);
    expect(copy.set).toEqual(new Set([1]));
    const state = { at: new Date(5), counts: Float64Array.of(1.5) };
    const clonedState = deepClone(state);
    state.at.setTime(0);
    state.counts.fill(0);
    expect(clonedState).toEqual({ at: new Date(5), counts: Float64Array.of(1.5) });
  });

  it('passes through values that cannot be copied', () => {
    class Account {
      readonly #balance = 5;

      balance(): number {
        return this.#balance;
      }
    }
    expect(deepClone({ account: new Account() }).account.balance()).toBe(5);
  });
});
