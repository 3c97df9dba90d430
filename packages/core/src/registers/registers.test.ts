import { describe, expect, it } from 'vitest';
import { ByteReader, ByteWriter, utf8 } from '../base/bytes.ts';
import { HYBRID_TIME_ZERO, MAX_PHYSICAL_MS, VectorClock } from '../clocks/index.ts';
import { MS, RegistersCluster } from '../verification/protocols/registers/manual-cluster.ts';
import type { RegisterMessage } from './message.ts';
import { configurationId } from './options.ts';
import type { RegisterOutcome } from './request.ts';
import { encodeToken } from './seen.ts';
import { TAG, type Tag, type Version } from './version.ts';

const SECOND = 1_000 * MS;

function tokenOf(outcome: RegisterOutcome | undefined): Uint8Array {
  if (outcome === undefined || outcome.type === 'NotApplied' || outcome.type === 'Unknown' || outcome.token === null) {
    throw new Error(`no session in ${JSON.stringify(outcome)}`);
  }
  return outcome.token;
}

/** Returns the tag of a strong write at member 1 that times out without a majority, and reaches all members later. */
function unknownWrite(three: RegistersCluster, key: string, value: string): Tag | null {
  three.cut = (from, _, message) => from === 1 && isStore(message.type);
  const write = three.write(1, key, value, 'strong');
  expect(three.later(write)).toBe('Unknown: NoMajority');
  three.heal();
  three.run(2 * SECOND);
  const outcome = three.answers.get(write);
  return outcome?.type === 'Unknown' ? outcome.tag : null;
}

function isStore(type: RegisterMessage['type']): boolean {
  return type === 'store' || type === 'push' || type === 'delta' || type === 'repair' || type === 'weak';
}

describe('levels', () => {
  it('a weak write is answered at once, reaches the others, and is repaired if its only message is lost (REG1)', () => {
    const three = new RegistersCluster(3);
    three.cut = (_, to, message) => message.type === 'weak' && to === 3;
    expect(three.told(three.write(1, 'x', 'a', 'weak'))).toBe('written at weak');
    three.run(50 * MS);
    expect([2, 3].map((id) => three.told(three.read(id, 'x', 'weak')))).toEqual(['a', 'absent']);
    three.run(30 * SECOND);
    expect(three.told(three.read(3, 'x', 'weak'))).toBe('a');
  });

  it('both sides of a partition accept eventual writes, and become equal after it (REG2)', () => {
    const three = new RegistersCluster(3);
    three.partition([1], [2, 3]);
    expect(three.later(three.write(1, 'x', 'a', 'eventual'))).toBe('written at eventual');
    expect(three.later(three.write(3, 'x', 'b', 'eventual'))).toBe('written at eventual');
    expect([1, 2].map((id) => three.told(three.read(id, 'x', 'eventual')))).toEqual(['a', 'b']);
    three.heal();
    three.run(3 * SECOND);
    expect([1, 2, 3].map((id) => three.told(three.read(id, 'x', 'eventual')))).toEqual(['b', 'b', 'b']);
  });

  it('an acknowledged eventual write survives a power cut right after its acknowledgement (REG2)', () => {
    const three = new RegistersCluster(3);
    three.partition([1], [2, 3]);
    expect(three.later(three.write(1, 'x', 'a', 'eventual'))).toBe('written at eventual');
    three.crash(1);
    three.start(1);
    expect(three.told(three.read(1, 'x', 'eventual'))).toBe('a');
  });

  it('a session that changes to another member waits until that member has seen the same (REG3)', () => {
    const three = new RegistersCluster(3);
    three.partition([3], [1, 2]);
    const write = three.write(1, 'x', 'a', 'causal', { token: new Uint8Array(0) });
    three.run(10 * MS);
    const token = tokenOf(three.answers.get(write));
    expect(three.later(three.read(3, 'x', 'causal', { token }))).toBe('NotApplied: BehindToken');
    const waiting = three.read(3, 'x', 'causal', { token, timeoutUs: 5 * SECOND });
    three.run(100 * MS);
    expect(three.told(waiting)).toBeNull();
    three.heal();
    expect(three.later(waiting, 2 * SECOND)).toBe('a');
  });

  it('a causal read returns the newest version whose causes have arrived; an eventual read returns the newest (REG3, G11)', () => {
    const three = new RegistersCluster(3);
    three.cut = (_, to, message) =>
      to === 3 && isStore(message.type) && JSON.stringify(message).includes('"key":"cause"');
    const cause = three.write(1, 'cause', 'a', 'causal', { token: new Uint8Array(0) });
    three.run(MS);
    three.write(1, 'effect', 'b', 'causal', { token: tokenOf(three.answers.get(cause)) });
    three.run(MS);
    expect(three.told(three.read(3, 'effect', 'eventual'))).toBe('b');
    expect(three.told(three.read(3, 'effect', 'causal'))).toBe('absent');
    three.heal();
    three.run(2 * SECOND);
    expect(three.told(three.read(3, 'effect', 'causal'))).toBe('b');
  });

  it('without a majority of the configured members there are no strong writes or reads (REG4, G1)', () => {
    const five = new RegistersCluster(5);
    five.partition([1, 2], [3, 4, 5]);
    const [small, large] = [five.write(1, 'x', 'a', 'strong'), five.write(4, 'x', 'b', 'strong')];
    const read = five.read(2, 'x', 'strong');
    five.run(SECOND);
    expect([small, large, read].map((id) => five.told(id))).toEqual([
      'NotApplied: NoMajority',
      'written at strong',
      'NotApplied: NoMajority',
    ]);
    five.heal();
    expect(five.later(five.read(1, 'x', 'strong'))).toBe('b');
  });

  it('a strong read takes one round trip if all members agree (REG4)', () => {
    const three = new RegistersCluster(3);
    three.later(three.write(1, 'x', 'a', 'strong'));
    let stores = 0;
    three.cut = (_, __, message) => {
      if (message.type === 'store') stores++;
      return false;
    };
    expect(three.later(three.read(2, 'x', 'strong'), MS)).toBe('a');
    expect(stores).toBe(0);
  });

  it('a strong read ensures that a majority holds the version that it returns (REG4, G2)', () => {
    const three = new RegistersCluster(3);
    three.cut = (from, _, message) => from === 1 && isStore(message.type);
    expect(three.later(three.write(1, 'x', 'a', 'strong'))).toBe('Unknown: NoMajority');
    three.cut = (from, to, message) => from === 3 || to === 3 || (from === 1 && message.type === 'delta');
    expect(three.later(three.read(2, 'x', 'strong'))).toBe('a');
    three.cut = (from, to) => from === 1 || to === 1;
    expect(three.later(three.read(3, 'x', 'strong'))).toBe('a');
  });

  it('a strong write gets a higher tag than any at a majority, however slow its clock is (REG4, G3)', () => {
    const three = new RegistersCluster(3);
    three.member(1).wallMs -= 400;
    three.cut = (_, to, message) => to === 1 && isStore(message.type);
    three.later(three.write(2, 'x', 'a', 'strong'), MS);
    three.later(three.write(1, 'x', 'b', 'strong'), MS);
    three.heal();
    expect(three.later(three.read(3, 'x', 'strong'))).toBe('b');
  });

  it('a strong read that meets a newer version continues with it until a majority agrees (REG5, G4)', () => {
    const three = new RegistersCluster(3);
    three.later(three.write(2, 'x', 'old', 'strong'));
    three.member(1).wallMs -= 450;
    // The read gets replies that were sent before the strong write.
    three.cut = (from, to) => (from === 1 && to === 3) || (from === 3 && to === 1);
    three.keep = (_, to, message) => to === 1 && message.type === 'queried';
    const read = three.read(1, 'x', 'strong', { timeoutUs: 10 * SECOND });
    three.deliver();
    three.keep = (_, to, message) => to === 1 && isStore(message.type);
    const answers = three.kept;
    three.kept = [];
    expect(three.later(three.write(2, 'x', 'strong', 'strong'), MS)).toBe('written at strong');
    three.keep = (from, _, message) => from === 1 && message.type === 'push';
    expect(three.later(three.write(1, 'x', 'weaker', 'eventual'), MS)).toBe('written at eventual');
    three.keep = () => false;
    three.kept = answers;
    three.release();
    three.run(100 * MS);
    expect(three.told(read)).toBe('strong');
  });

  it('a degraded strong request reports the level it got (REG12)', () => {
    const three = new RegistersCluster(3);
    three.later(three.write(1, 'x', 'a', 'strong'));
    three.partition([1], [2, 3]);
    expect(three.later(three.write(1, 'x', 'b', 'strong', { degradeTo: 'eventual' }))).toBe('written at eventual');
    const read = three.read(1, 'x', 'strong', { degradeTo: 'eventual' });
    three.run(SECOND);
    expect(three.answers.get(read)).toMatchObject({ type: 'read', level: 'eventual', reached: [1] });
    expect(three.told(read)).toBe('b');
  });

  it('a degraded request, or one that will degrade when its write is durable, needs no wake-up until then (REG12)', () => {
    const three = new RegistersCluster(3);
    three.partition([1], [2, 3]);
    const write = three.write(2, 'x', 'a', 'causal', { token: new Uint8Array(0) });
    three.run(MS);
    const token = tokenOf(three.answers.get(write));
    const read = three.read(1, 'x', 'strong', { token, degradeTo: 'causal' });
    three.run(160 * MS);
    expect(three.told(read)).toBeNull();
    expect(three.replica(1).deadlineUs()).toBeGreaterThan(three.nowUs);
    three.heal();
    three.slow.add(1);
    const slow = three.write(1, 'y', 'b', 'strong', { degradeTo: 'eventual' });
    three.run(160 * MS);
    expect(three.told(slow)).toBeNull();
    expect(three.replica(1).deadlineUs()).toBeGreaterThan(three.nowUs);
    three.slow.clear();
    three.partition([1], [2, 3]);
    three.run(MS);
    expect(three.told(slow)).toBe('written at eventual');
  });

  it('a bucket for strong writes refuses weaker ones (REG13)', () => {
    const three = new RegistersCluster(3, { buckets: [{ prefix: 'locks/', admits: 'strong' }] });
    expect(three.told(three.write(1, 'locks/a', 'b', 'eventual'))).toBe('NotApplied: LevelRefused');
    expect(three.later(three.write(1, 'locks/a', 'b', 'strong'))).toBe('written at strong');
    expect(three.told(three.read(1, 'locks/a', 'eventual'))).toBe('b');
  });

  it('a range is ordered by key and omits deleted keys', () => {
    const three = new RegistersCluster(3);
    for (const [key, value] of [
      ['a/2', 'y'],
      ['a/1', 'x'],
      ['b/1', 'z'],
      ['a/3', null],
    ] as const) {
      three.later(three.write(1, key, value, 'eventual'));
    }
    const range = { type: 'range', prefix: 'a/', limit: 10, degradeTo: null, timeoutUs: SECOND, token: null } as const;
    for (const level of ['weak', 'eventual', 'causal'] as const) {
      expect(three.told(three.ask(2, { ...range, level }))).toBe('a/1=x a/2=y');
    }
    const short = three.ask(2, { ...range, level: 'eventual', limit: 1 });
    expect(three.answers.get(short)).toMatchObject({ more: true, entries: [{ key: 'a/1' }] });
  });
});

describe('outcomes', () => {
  it('an unfinished write that some member may hold is unknown; repeated with its tag, it undoes no later write (REG6, G5)', () => {
    const three = new RegistersCluster(3);
    const tag = unknownWrite(three, 'x', 'a');
    expect(three.later(three.write(2, 'x', 'b', 'strong'))).toBe('written at strong');
    expect(three.later(three.write(1, 'x', 'a', 'strong', { tag }))).toBe('written at strong');
    expect(three.later(three.write(3, 'x', 'a', 'strong', { tag }))).toBe('written at strong');
    expect(three.later(three.read(2, 'x', 'strong'))).toBe('b');
  });

  it('if a member that cannot vote yet refuses to repeat a write, the write stays unknown (REG6, REG8)', () => {
    const three = new RegistersCluster(3);
    const tag = unknownWrite(three, 'x', 'a');
    three.wipe(2);
    three.cut = (from, to) => from === 1 || to === 1;
    three.start(2);
    const repetition = three.write(2, 'x', 'a', 'strong', { tag });
    expect(three.later(repetition)).toBe('Unknown: NotJoined');
    expect(three.answers.get(repetition)).toMatchObject({ tag });
  });

  it('a repeated write may not degrade, because it would get a new tag (REG6, G5)', () => {
    const three = new RegistersCluster(3);
    const more = { tag: unknownWrite(three, 'x', 'a'), degradeTo: 'eventual' } as const;
    expect(three.told(three.write(1, 'x', 'a', 'strong', more))).toBe('NotApplied: InvalidRequest');
  });

  it('a write that was sent to nobody is certainly not applied (REG6)', () => {
    const three = new RegistersCluster(3);
    three.partition([1], [2, 3]);
    expect(three.later(three.write(1, 'x', 'a', 'strong'))).toBe('NotApplied: NoMajority');
    three.heal();
    three.run(20 * SECOND);
    expect(three.later(three.read(1, 'x', 'strong'))).toBe('absent');
  });

  it('the last possible time is accepted neither in messages nor as a tag to repeat (REG10, G14)', () => {
    const last: Tag = { time: { physicalMs: MAX_PHYSICAL_MS, logical: 65_535 }, member: 1, incarnation: 101, boot: 1 };
    const writer = new ByteWriter();
    TAG.encode(writer, last);
    expect(() => TAG.decode(new ByteReader(writer.finish()))).toThrow(
      expect.objectContaining({ code: 'MalformedBytes' }),
    );
    const three = new RegistersCluster(3);
    expect(three.told(three.write(1, 'x', 'a', 'strong', { tag: last }))).toBe('NotApplied: InvalidRequest');
  });

  it('no client can name a time so late that later writes reach the last one (REG10, G14)', () => {
    const three = new RegistersCluster(3);
    const time = { physicalMs: MAX_PHYSICAL_MS - 1, logical: 65_535 };
    const tag = { time, member: 1, incarnation: 101, boot: 1 };
    expect(three.told(three.write(1, 'x', 'a', 'strong', { tag }))).toBe('NotApplied: InvalidRequest');
    const token = encodeToken(configurationId([1, 2, 3]), { dots: VectorClock.empty, latest: time });
    expect(three.told(three.write(1, 'x', 'a', 'causal', { token }))).toBe('NotApplied: MalformedToken');
    expect(three.later(three.write(1, 'x', 'b', 'eventual'))).toBe('written at eventual');
    expect(three.told(three.read(2, 'x', 'eventual'))).toBe('b');
  });

  it('a cancelled request is answered at once (REG6)', () => {
    const three = new RegistersCluster(3);
    three.partition([1], [2, 3]);
    const read = three.read(1, 'x', 'strong');
    three.cancel(1, read);
    expect(three.told(read)).toBe('NotApplied: Cancelled');
  });

  it('a damaged token, or one from another store, is refused (REG11)', () => {
    const three = new RegistersCluster(3);
    const seen = { dots: VectorClock.from([['1#101', 3]]), latest: HYBRID_TIME_ZERO };
    const good = encodeToken(configurationId([1, 2, 3]), seen);
    for (const [token, code] of [
      [good.subarray(0, good.length - 1), 'MalformedToken'],
      [Uint8Array.from([9, ...good.subarray(1)]), 'MalformedToken'],
      [new Uint8Array(100_000), 'MalformedToken'],
      [encodeToken(configurationId([1, 2]), seen), 'ForeignToken'],
    ] as const) {
      expect(three.told(three.read(1, 'x', 'causal', { token }))).toBe(`NotApplied: ${code}`);
    }
  });
});

describe('disks and directories', () => {
  it('no write is answered or sent before it is durable, even when it is sent again (REG7, G7)', () => {
    const three = new RegistersCluster(3);
    three.slow.add(1);
    let told = 0;
    three.cut = (from, _, message) => {
      if (from === 1 && JSON.stringify(message).includes('"key":"x"') && message.type !== 'query') told++;
      return false;
    };
    const eventual = three.write(1, 'x', 'a', 'eventual', { timeoutUs: 20 * SECOND });
    const strong = three.write(1, 'x', 'b', 'strong', { timeoutUs: 20 * SECOND });
    three.run(5 * SECOND);
    expect([told, three.told(eventual), three.told(strong)]).toEqual([0, null, null]);
    three.slow.clear();
    three.run(SECOND);
    expect([three.told(eventual), three.told(strong)]).toEqual(['written at eventual', 'written at strong']);
    expect(told).toBeGreaterThan(0);
  });

  it('a member with an empty directory votes only after it has what the earlier one may have promised (REG8, G6)', () => {
    const three = new RegistersCluster(3);
    three.cut = (from, to) => from === 3 || to === 3;
    expect(three.later(three.write(1, 'x', 'a', 'strong'))).toBe('written at strong');
    three.wipe(2);
    three.cut = (from, to) => from === 1 || to === 1;
    three.start(2);
    three.run(5 * SECOND);
    expect(three.replica(2).status().joined).toBe(false);
    expect(three.later(three.read(3, 'x', 'strong'))).toBe('NotApplied: NoMajority');
    expect(three.later(three.read(2, 'x', 'strong'))).toBe('NotApplied: NotJoined');
    three.heal();
    three.run(5 * SECOND);
    expect(three.replica(2).status().joined).toBe(true);
    three.cut = (from, to) => from === 1 || to === 1;
    expect(three.later(three.read(3, 'x', 'strong'))).toBe('a');
  });

  it('a reply from a replaced directory does not count (REG8, G6)', () => {
    const three = new RegistersCluster(3);
    three.keep = (from, to, message) => from === 2 && to === 1 && message.type === 'stored';
    three.cut = (from, to, message) =>
      (from === 1 && to === 3) || (from === 3 && to === 1 && message.type === 'stored');
    const write = three.write(1, 'x', 'a', 'strong', { timeoutUs: 60 * SECOND });
    three.run(MS);
    const promises = three.kept;
    expect(promises.length).toBeGreaterThan(0);
    three.keep = () => false;
    three.cut = (from, to, message) => message.type === 'store' || (from === 1 && isStore(message.type) && to > 0);
    three.wipe(2);
    three.start(2);
    three.run(10 * SECOND);
    three.kept = promises;
    three.release();
    expect(three.told(write)).toBeNull();
  });

  it('data fetched from a member that had not fetched everything itself do not count, even if that member votes by now (REG8, G6)', () => {
    const five = new RegistersCluster(5);
    const unseen = (to: number, { type }: RegisterMessage) => to >= 4 && isStore(type);
    five.cut = (from, to, message) => from < 4 && unseen(to, message);
    expect(five.later(five.write(1, 'x', 'a', 'strong'))).toBe('written at strong');
    for (const id of [2, 3]) five.wipe(id);
    five.cut = (from, to, message) => from === 1 || to === 1 || (from < 4 && unseen(to, message));
    for (const id of [2, 3]) five.start(id);
    five.run(2 * SECOND);
    // Member 2 fetches from member 1 and reports this to member 3, which then hears nothing more from either.
    five.cut = (from, to, message) =>
      (from < 3 && to === 3 && isStore(message.type)) || (from < 4 && unseen(to, message));
    five.run(2 * SECOND);
    expect([2, 3].map((id) => five.replica(id).status().joined)).toEqual([true, false]);
    five.partition([1, 2], [3, 4, 5]);
    expect(five.later(five.read(5, 'x', 'strong'))).toBe('NotApplied: NoMajority');
  });

  it('a delayed message from an unknown earlier directory does not replace the current one (REG8)', () => {
    const three = new RegistersCluster(3);
    three.wipe(3);
    three.keep = (from, to) => from === 3 && to === 1;
    three.start(3);
    three.run(SECOND);
    three.keep = () => false;
    three.wipe(3);
    three.start(3);
    three.run(SECOND);
    three.release();
    three.run(2 * SECOND);
    three.cut = (from, to) => from === 2 || to === 2;
    expect(three.later(three.write(3, 'x', 'a', 'strong'))).toBe('written at strong');
  });

  it('writes that a lost log contained return from the other members (REG14)', () => {
    const three = new RegistersCluster(3);
    for (let i = 0; i < 600; i++) three.write(1 + (i % 3), `k${i}`, `${i}`, 'eventual');
    three.run(3 * SECOND);
    three.wipe(3);
    three.start(3);
    three.run(10 * SECOND);
    expect(three.replica(3).status()).toMatchObject({ joined: true, records: 600 });
    expect(three.replica(3).digest()).toEqual(three.replica(1).digest());
  });

  /** Member 1 loses its write of `old`, and starts again. It hears of no vector before it writes, so it uses the same dot. */
  function afterLostWrite(): RegistersCluster {
    const three = new RegistersCluster(3);
    const logged = three.member(1).log.length;
    three.later(three.write(1, 'old', 'a', 'strong'), SECOND);
    three.crash(1);
    three.member(1).log.length = logged;
    three.cut = (_, __, { type }) => ['pull', 'delta', 'audit'].includes(type);
    three.start(1);
    return three;
  }

  it('a strong write is at a majority, even if its member has lost the end of its log and uses a dot again (REG4)', () => {
    const three = afterLostWrite();
    expect(three.later(three.write(1, 'new', 'b', 'strong'))).toBe('written at strong');
    three.crash(1);
    expect(three.later(three.read(2, 'new', 'strong'))).toBe('b');
  });

  it('two writes with the same dot both reach every member (REG14)', () => {
    const three = afterLostWrite();
    expect(three.later(three.write(1, 'new', 'b', 'eventual'))).toBe('written at eventual');
    three.cut = () => false;
    three.run(30 * SECOND);
    for (const id of three.ids) {
      expect(['old', 'new'].map((key) => three.told(three.read(id, key, 'causal')))).toEqual(['a', 'b']);
    }
  });

  it('a member stops if its log has lost a deletion that no other member remembers (REG9, REG21)', () => {
    const three = new RegistersCluster(3);
    three.later(three.write(1, 'x', 'a', 'strong'), SECOND);
    const logged = three.member(3).log.length;
    three.later(three.write(1, 'x', null, 'strong'), 30 * SECOND);
    expect(three.ids.map((id) => three.replica(id).status().records)).toEqual([0, 0, 0]);
    three.crash(3);
    three.member(3).log.length = logged;
    // What a single peer says may come from a damaged log.
    three.cut = (from, _, { type }) => from === 2 && type === 'deleted';
    three.start(3);
    three.run(60 * SECOND);
    three.cut = () => false;
    expect(() => three.run(60 * SECOND)).toThrow(/lost the deletion of "x"/);
    expect([1, 2].map((id) => three.told(three.read(id, 'x', 'eventual')))).toEqual(['absent', 'absent']);
  });

  it('a member whose log has lost which directory a peer uses learns it again (REG8, REG14)', () => {
    const three = new RegistersCluster(3);
    three.wipe(1);
    three.start(1);
    three.run(2 * SECOND);
    three.crash(3);
    const { log } = three.member(3);
    log.length = log.findLastIndex(({ type }) => type === 'bind');
    three.start(3);
    three.later(three.write(1, 'x', 'a', 'eventual'), 2 * SECOND);
    expect(three.ids.map((id) => three.replica(id).status())).toMatchObject([
      { bound: true, away: [], hintBacklog: 0 },
      { bound: true, away: [], hintBacklog: 0 },
      { bound: true, away: [], hintBacklog: 0 },
    ]);
  });

  it('continues unchanged after it was saved and loaded at any moment', () => {
    const three = new RegistersCluster(3);
    three.keep = (_, __, message) => message.type === 'stored';
    const write = three.write(1, 'x', 'a', 'strong');
    three.deliver();
    for (const id of three.ids) three.reload(id);
    three.keep = () => false;
    three.release();
    expect(three.later(write)).toBe('written at strong');
    expect(three.later(three.read(3, 'x', 'strong'))).toBe('a');
  });
});

describe('tombstones', () => {
  it('stay while a member is away, as the status reports, and are removed when all members have them (REG9, G8, G12)', () => {
    const three = new RegistersCluster(3);
    three.later(three.write(1, 'x', 'a', 'eventual'));
    three.run(SECOND);
    three.cut = (from, to) => from === 3 || to === 3;
    three.later(three.write(1, 'x', null, 'eventual'));
    three.run(30 * SECOND);
    expect(three.replica(1).status()).toMatchObject({ records: 1, away: [3] });
    three.heal();
    three.run(30 * SECOND);
    expect(three.ids.map((id) => three.replica(id).status().records)).toEqual([0, 0, 0]);
    expect(three.replica(1).status().away).toEqual([]);
    expect(three.told(three.read(3, 'x', 'eventual'))).toBe('absent');
  });

  it('an old version, even a weak one, that arrives after its tombstone was removed stays deleted (REG9, G13)', () => {
    const three = new RegistersCluster(3);
    three.keep = (_, to, message) => to === 3 && (message.type === 'push' || message.type === 'weak');
    three.later(three.write(1, 'x', 'a', 'eventual'), MS);
    three.write(1, 'y', 'b', 'weak');
    three.run(MS);
    const late = three.kept;
    three.keep = () => false;
    for (const key of ['x', 'y']) three.later(three.write(2, key, null, 'eventual'));
    three.run(30 * SECOND);
    expect(three.replica(3).status()).toMatchObject({ records: 0, collected: 2 });
    three.kept = late;
    three.release();
    three.run(30 * SECOND);
    for (const key of ['x', 'y']) expect(three.told(three.read(3, key, 'eventual'))).toBe('absent');
  });
});

describe('clocks', () => {
  it('a member whose clock is ahead of most others creates no tags from it, and counts the refusals (REG10, G10)', () => {
    const three = new RegistersCluster(3);
    three.member(1).wallMs += 60_000;
    three.run(2 * SECOND);
    expect(three.told(three.write(1, 'x', 'a', 'eventual'))).toBe('NotApplied: ClockDrift');
    expect(three.replica(1).status().counters.driftRefusals).toBeGreaterThan(0);
    expect(three.later(three.write(2, 'x', 'b', 'eventual'))).toBe('written at eventual');
  });

  it('a tag from far in the future neither prevents strong writes nor moves a clock (REG10, G14)', () => {
    const three = new RegistersCluster(3);
    const time = { physicalMs: 9_000_000_000, logical: 0 };
    const version: Version = {
      key: 'x',
      tag: { time, member: 2, incarnation: 200, boot: 1 },
      // The tag names a replaced directory, because the current one knows its own writes.
      dot: { origin: '2#200', sequence: 1 },
      dependencies: VectorClock.empty,
      value: utf8('future'),
      siblings: null,
    };
    const now = { monotonicUs: three.nowUs, wallMs: Math.floor(three.member(3).wallMs) };
    const push = { type: 'push', version } as const;
    three.replica(3).step(now, { type: 'receive', from: 2, epoch: 0, directory: 201, addressee: 301, message: push });
    three.run(2 * SECOND);
    expect(three.later(three.read(1, 'x', 'strong'))).toBe('future');
    const write = three.write(1, 'x', 'now', 'strong');
    expect(three.later(write)).toBe('written at strong');
    expect(three.answers.get(write)).toMatchObject({ tag: { time: { physicalMs: 9_000_000_000, logical: 1 } } });
    expect(three.later(three.read(3, 'x', 'strong'))).toBe('now');
    const other = three.write(3, 'other', 'b', 'eventual');
    expect(three.later(other)).toBe('written at eventual');
    const outcome = three.answers.get(other);
    expect(outcome?.type === 'written' && outcome.tag.time.physicalMs < 9_000_000_000).toBe(true);
  });
});
