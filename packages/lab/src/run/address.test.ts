import { describe, expect, test } from 'vitest';
import { type Address, formatAddress, parseAddress } from './address.ts';

const FULL_ADDRESS: Address = {
  view: 'cluster',
  plan: {
    setup: { protocol: 'raft', members: 5, seed: 7, faultSource: 'none', variant: 'joining' },
    changes: [
      { atUs: 100, change: { type: 'stop', member: 2 } },
      { atUs: 200, change: { type: 'start', member: 2 } },
      {
        atUs: 200,
        change: {
          type: 'cut',
          links: [
            [1, 2],
            [2, 1],
          ],
        },
      },
      { atUs: 300, change: { type: 'cut', links: [] } },
      { atUs: 300, change: { type: 'lie', member: 1 } },
      { atUs: 400, change: { type: 'write', member: 3, value: 12 } },
      { atUs: 450, change: { type: 'read', member: 3 } },
      { atUs: 460, change: { type: 'clock', member: 3, percent: 25 } },
      { atUs: 470, change: { type: 'members', member: 1, add: [4, 5], promote: [], remove: [2] } },
      { atUs: 500, change: { type: 'message', from: 1, to: 3, dueUs: 600, arrivesUs: [] } },
      { atUs: 500, change: { type: 'message', from: 1, to: 4, dueUs: 610, arrivesUs: [610, 900] } },
    ],
    original: { forkUs: 150, changes: [{ atUs: 100, change: { type: 'stop', member: 2 } }] },
  },
  atUs: 1_234,
  selection: 'B',
  runHash: 'k3f9',
  viewState: 'a&b=c~d',
};

describe('a page address (URL fragment)', () => {
  test('round-trips all of its fields', () => {
    expect(parseAddress(formatAddress(FULL_ADDRESS))).toEqual(FULL_ADDRESS);
  });

  test('includes a custom scenario’s name, but not the secret path to its code', () => {
    const setup = { protocol: 'own', members: 3, seed: 1, faultSource: 'none', scenario: 'a&b </script>' } as const;
    const customAddress = {
      ...FULL_ADDRESS,
      plan: { setup, changes: [{ atUs: 5, change: { type: 'power', member: 3 } } as const], original: null },
    };
    const address = formatAddress(customAddress);
    expect(parseAddress(address)).toEqual(customAddress);
    expect(parseAddress(`${address}&code=scenario-1.js`).scenarioPath).toBe('scenario-1.js');
    expect(formatAddress({ ...customAddress, scenarioPath: 'scenario-1.js' })).toBe(address);
  });

  test('has a default for every field', () => {
    const { plan, atUs, view } = parseAddress('#lessons');
    expect({ view, atUs, changes: plan.changes }).toEqual({ view: 'lessons', atUs: null, changes: [] });
  });

  test('can carry the view state in its path', () => {
    const { view, viewState, atUs } = parseAddress('#lessons/quorums/2');
    expect({ view, viewState, atUs }).toEqual({ view: 'lessons', viewState: 'quorums/2', atUs: null });
  });

  test.each([
    '#cluster?raft=99',
    '#cluster?raft=5&seed=-1',
    '#cluster?raft=5&do=100:explode2',
    '#cluster?raft=5&do=100:stop9',
    '#cluster?raft=5&do=100:cut1-1',
    '#cluster?raft=5&do=200:stop1~100:stop2',
    '#cluster?raft=5&do=100:clock1.0',
    '#cluster?raft=5&do=100:members1.9..',
    '#cluster?raft=5&at=soon',
    '#cluster?raft=5&do=<script>',
  ])('%s is rejected with a message', (hash) => {
    expect(() => parseAddress(hash)).toThrow(/^This link is damaged: .*\. Check that you copied all of it\.$/);
  });
});
