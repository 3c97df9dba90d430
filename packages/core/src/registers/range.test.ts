/** Strong ranges: each key is a strong read, and nothing more is promised. */
import { describe, expect, it } from 'vitest';
import { type ClusterSettings, MS, RegistersCluster } from '../verification/protocols/registers/manual-cluster.ts';
import type { RegisterRequest } from './request.ts';

const SECOND = 1_000 * MS;

type RangeRequest = Extract<RegisterRequest, { type: 'range' }>;

function strongRange(three: RegistersCluster, id: number, prefix: string, more: Partial<RangeRequest> = {}): number {
  const terms = { level: 'strong', degradeTo: null, timeoutUs: 300 * MS, token: null } as const;
  return three.ask(id, { type: 'range', prefix, limit: 100, ...terms, ...more });
}

function filled(settings: ClusterSettings = {}): RegistersCluster {
  const three = new RegistersCluster(3, settings);
  for (const key of ['a/3', 'a/1', 'a/2', 'b/1']) three.later(three.write(1, key, key, 'strong'), MS);
  three.later(three.write(1, 'a/2', null, 'strong'), MS);
  return three;
}

describe('strong ranges', () => {
  it('return what a majority has, ordered by key, in one round trip if all members agree (REG19)', () => {
    const three = filled();
    three.run(2 * SECOND);
    let stores = 0;
    three.cut = (_, __, { type }) => {
      if (type === 'store' || type === 'query') stores++;
      return false;
    };
    const range = strongRange(three, 2, 'a/');
    expect(three.later(range, MS)).toBe('a/1=a/1 a/3=a/3');
    expect(three.answers.get(range)).toMatchObject({ level: 'strong', more: false, stalenessMs: 0 });
    expect(three.later(strongRange(three, 3, 'nothing'), MS)).toBe('');
    expect(stores).toBe(0);
  });

  it('ensure that a majority holds each key that they return (REG19, G2)', () => {
    const three = new RegistersCluster(3);
    for (const key of ['a/1', 'a/2']) three.later(three.write(2, key, 'old', 'strong'));
    three.cut = (from, _, { type }) => from === 1 && type !== 'query' && type !== 'stored';
    for (const key of ['a/1', 'a/3']) {
      expect(three.later(three.write(1, key, 'new', 'strong'))).toBe('Unknown: NoMajority');
    }
    three.cut = (from, to, { type }) => from === 3 || to === 3 || (from === 1 && type === 'delta');
    expect(three.later(strongRange(three, 2, 'a/'))).toBe('a/1=new a/2=old a/3=new');
    three.cut = (from, to) => from === 1 || to === 1;
    expect(three.later(strongRange(three, 3, 'a/'))).toBe('a/1=new a/2=old a/3=new');
  });

  it('make the weak versions that they return durable (REG19, REG5)', () => {
    const three = filled();
    three.cut = (_, to) => to === 3;
    three.later(three.write(1, 'a/4', 'weak', 'weak'), MS);
    three.cut = () => false;
    expect(three.later(strongRange(three, 1, 'a/'))).toBe('a/1=a/1 a/3=a/3 a/4=weak');
    three.crash(1);
    three.crash(2);
    for (const id of [1, 2]) three.start(id);
    expect(three.later(strongRange(three, 2, 'a/'), SECOND)).toBe('a/1=a/1 a/3=a/3 a/4=weak');
  });

  it('continue page by page until they have enough keys (REG19)', () => {
    const three = filled({ limits: { pageKeys: 2 } });
    for (let i = 0; i < 9; i++) three.later(three.write(2, `c/${i}`, i % 3 === 0 ? null : `${i}`, 'strong'), MS);
    let [largest, asked] = [0, 0];
    three.cut = (_, __, message) => {
      if (message.type === 'listed') largest = Math.max(largest, message.page.versions.length);
      if (message.type === 'list') asked++;
      return false;
    };
    expect(three.later(strongRange(three, 3, 'c/'))).toBe('c/1=1 c/2=2 c/4=4 c/5=5 c/7=7 c/8=8');
    for (const [limit, keys, more] of [
      [1, 'c/1=1', true],
      [4, 'c/1=1 c/2=2 c/4=4 c/5=5', true],
      [5, 'c/1=1 c/2=2 c/4=4 c/5=5 c/7=7', true],
      [6, 'c/1=1 c/2=2 c/4=4 c/5=5 c/7=7 c/8=8', false],
    ] as const) {
      const range = strongRange(three, 1, 'c/', { limit });
      expect(three.later(range)).toBe(keys);
      expect(three.answers.get(range)).toMatchObject({ more });
    }
    expect(largest).toBe(2);
    asked = 0;
    three.later(strongRange(three, 1, 'c/', { limit: 1 }));
    expect(asked).toBeLessThanOrEqual(2 * 2);
  });

  it('limit the size of a page (REG19)', () => {
    const three = new RegistersCluster(3);
    const value = 'x'.repeat(700_000);
    for (let i = 0; i < 5; i++) three.later(three.write(1, `a/${i}`, value, 'strong'), MS);
    let largest = 0;
    three.cut = (_, __, message) => {
      if (message.type === 'listed') largest = Math.max(largest, message.page.versions.length);
      return false;
    };
    const range = strongRange(three, 2, 'a/');
    three.run(SECOND);
    expect(three.answers.get(range)).toMatchObject({ entries: { length: 5 } });
    expect(largest).toBe(2);
  });

  it('fail without a majority, or return a lower level and report it (REG19, REG4, G1)', () => {
    const three = filled();
    three.partition([1], [2, 3]);
    const refused = strongRange(three, 1, 'a/');
    const less = strongRange(three, 1, 'a/', { degradeTo: 'eventual' });
    three.run(SECOND);
    expect(three.told(refused)).toBe('NotApplied: NoMajority');
    expect(three.told(less)).toBe('a/1=a/1 a/3=a/3');
    expect(three.answers.get(less)).toMatchObject({ level: 'eventual', reached: [1] });
    const cancelled = strongRange(three, 1, 'a/');
    three.cancel(1, cancelled);
    expect(three.told(cancelled)).toBe('NotApplied: Cancelled');
    expect(three.replica(1).status().underway).toBe(0);
  });

  it('leave no strong read of a key behind when their time is up (REG19)', () => {
    const three = filled();
    three.cut = (from, _, { type }) => from === 1 && type !== 'query' && type !== 'stored' && type !== 'list';
    three.later(three.write(1, 'a/3', 'new', 'strong'));
    const range = strongRange(three, 1, 'a/');
    const less = strongRange(three, 1, 'a/', { degradeTo: 'weak' });
    three.run(10 * MS);
    expect(three.replica(1).status().underway).toBe(4);
    three.run(200 * MS);
    expect(three.told(less)).toBe('a/1=a/1 a/3=new');
    expect(three.replica(1).status().underway).toBe(2);
    three.run(SECOND);
    expect(three.told(range)).toBe('NotApplied: NoMajority');
    expect([...three.answers.keys()]).not.toContain(0);
    const cancelled = strongRange(three, 1, 'a/');
    three.run(10 * MS);
    three.cancel(1, cancelled);
    expect(three.replica(1).status().underway).toBe(0);
  });

  it('are refused only if they include a key that keeps siblings (REG16)', () => {
    const buckets = [
      { prefix: 'carts/', admits: 'siblings' },
      { prefix: 'carts/locks/', admits: 'strong' },
    ] as const;
    const three = new RegistersCluster(3, { buckets });
    for (const prefix of ['', 'ca', 'carts/', 'carts/lo']) {
      expect(three.told(strongRange(three, 1, prefix))).toBe('NotApplied: SiblingsOnly');
    }
    three.later(three.write(1, 'carts/locks/a', 'held', 'strong'));
    expect(three.later(strongRange(three, 2, 'carts/locks/'))).toBe('carts/locks/a=held');
  });

  it('continue after their member was saved and loaded at any moment (REG19)', () => {
    const three = filled({ limits: { pageKeys: 1 } });
    three.cut = (from, _, { type }) => from === 1 && type !== 'query' && type !== 'stored';
    three.later(three.write(1, 'a/3', 'new', 'strong'));
    three.cut = (from, to, { type }) => from === 3 || to === 3 || (from === 1 && type === 'delta');
    three.keep = (_, to, { type }) => to === 2 && (type === 'listed' || type === 'stored');
    const range = strongRange(three, 2, 'a/');
    for (let i = 0; i < 12; i++) {
      three.deliver();
      three.reload(2);
      three.release();
    }
    expect(three.told(range)).toBe('a/1=a/1 a/3=new');
  });
});
