import { describe, expect, it } from 'vitest';
import { ByteReader, ByteWriter } from '../base/bytes.ts';
import type { ReplicaStatus } from './replica.ts';
import { RulesUpgrade } from './rules-upgrade.ts';
import { encodeVersionUpgrade, RulesVersion, readFormat, writeFormat } from './rules-version.ts';

describe('the rules version (the cluster-wide version of the state machine’s behaviour)', () => {
  it('is raised by a log entry, and never decreases', () => {
    const rules = new RulesVersion(3);
    expect(rules.agreed).toBe(0);
    expect(rules.applyIfUpgrade(encodeVersionUpgrade(2))).toBe(true);
    expect(rules.applyIfUpgrade(encodeVersionUpgrade(1))).toBe(true);
    expect(rules.agreed).toBe(2);
    expect(rules.applyIfUpgrade(new Uint8Array([2, 1]))).toBe(false);
  });

  it('stays unchanged and throws UnsupportedRules if this release does not support the new version', () => {
    const rules = new RulesVersion(1);
    expect(() => rules.applyIfUpgrade(encodeVersionUpgrade(2))).toThrow(
      expect.objectContaining({ code: 'UnsupportedRules' }),
    );
    expect(() => rules.adopt(2)).toThrow('the newer program that the others run');
    expect(rules.agreed).toBe(0);
  });

  it('is written after the format byte of a saved state, and omitted at version 0', () => {
    const headers = [0, 1, 300].map((version) => {
      const writer = new ByteWriter();
      writeFormat(writer, 6, version);
      return writer.finish();
    });
    expect(headers[0]).toEqual(new Uint8Array([6]));
    expect(headers.map((bytes) => readFormat(new ByteReader(bytes), 6))).toEqual([0, 1, 300]);
    expect(headers.map((bytes) => readFormat(new ByteReader(bytes), 5))).toEqual([null, null, null]);
  });
});

describe('a rules version upgrade', () => {
  const SECOND = 1_000_000;
  const member = (id: number, votes = true) => ({
    id,
    votes,
    directory: 0,
    context: new Uint8Array(0),
    voted: false,
    leaves: false,
  });

  function setUpUpgrade(supportedVersions: Record<number, number | null>, assumedVersion?: number) {
    const rules = new RulesVersion(2);
    const agreedVersions: number[] = [];
    const peers = {
      supportOf: (id: number) => supportedVersions[id] ?? null,
      onAgreed: (version: number) => agreedVersions.push(version),
    };
    const upgrader = new RulesUpgrade({ stateMachine: { rules }, peers, assumedVersion });
    const members = [1, ...Object.keys(supportedVersions).map(Number)].map((id) => member(id, id < 4));
    const tick = (nowUs: number, role: 'leader' | 'follower' = 'leader') =>
      upgrader.onTurn(
        nowUs,
        { role, leader: 1, configuration: { members, joint: false, nextMember: 9 } } as unknown as ReplicaStatus,
        { query: () => null },
      );
    return { rules, agreedVersions, tick };
  }

  it('is proposed only by the leader, and immediately if it is the only member', () => {
    const { rules, agreedVersions, tick } = setUpUpgrade({});
    expect(tick(1, 'follower')).toEqual([]);
    expect(tick(2)).toEqual([encodeVersionUpgrade(2)]);
    rules.adopt(2);
    expect(tick(3)).toEqual([]);
    expect(agreedVersions).toEqual([2]);
  });

  it('counts an absent member with the assumed version, and with no later one', () => {
    expect(setUpUpgrade({ 2: 2, 3: null }, 1).tick(1)).toEqual([encodeVersionUpgrade(1)]);
  });

  it('waits for all members, including learners, and picks the highest common version', () => {
    const supportedVersions: Record<number, number | null> = { 2: 2, 3: null, 4: 0 };
    const { tick } = setUpUpgrade(supportedVersions);
    expect(tick(1)).toEqual([]);
    supportedVersions[3] = 2;
    expect(tick(2)).toEqual([]);
    supportedVersions[4] = 1;
    expect(tick(3)).toEqual([encodeVersionUpgrade(1)]);
  });

  it('is retried only after a delay', () => {
    const { tick } = setUpUpgrade({});
    expect(tick(0)).toHaveLength(1);
    expect(tick(2 * SECOND)).toEqual([]);
    expect(tick(3 * SECOND)).toHaveLength(1);
  });
});
