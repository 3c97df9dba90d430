import { expect, test } from 'vitest';
import { type MemberStatus, parseStatus } from '../cluster/member-http.ts';
import { explainMissingLeader, formatStatusJson, formatStatusTable, toStatusRow } from './status.ts';

const memberNames = (count: number): string[] => Array.from({ length: count }, (_, index) => `m${index + 1}`);
const voters = (count: number, quorum = Math.floor(count / 2) + 1) => ({
  names: new Set(memberNames(count)),
  quorum,
});

const leader: MemberStatus = {
  name: 'm1',
  id: 1,
  clusterId: '1',
  quorum: 3,
  role: 'leader',
  term: 3,
  leader: 'm1',
  commit: 12,
  applied: 12,
  lastIndex: 13,
  keys: 4,
  revision: 9,
  peersReachable: ['m2', 'm3', 'm4'],
  faults: [],
  pid: 100,
  rulesVersion: 1,
  release: '1.2.3',
  ...{ peersRelayed: [], whyNoSpace: null, whyWaiting: null, whySlow: null, whyCorrupt: null, catchUp: 'done' },
  ...{ registersFailure: null, whyRegistersFull: null, isDiskStalled: false, isLogSuspect: false },
  members: memberNames(5).map((name, index) => ({ id: index + 1, name, isLearner: false, peerUrl: '', clientUrl: '' })),
  configuration: { index: 0, joint: false, nextMember: 6 },
};
const partitionedFollower: MemberStatus = {
  ...leader,
  name: 'm5',
  id: 5,
  role: 'follower',
  leader: null,
  peersReachable: ['m4'],
  pid: 105,
};
const memberEntry = (name: string, pid: number | null) => ({
  name,
  url: `http://127.0.0.1:${2000 + Number(name.slice(1))}`,
  pid,
});
const rows = [
  toStatusRow(memberEntry('m1', 100), leader, voters(5)),
  toStatusRow(memberEntry('m2', null), null, voters(5)),
  toStatusRow(memberEntry('m5', 105), partitionedFollower, voters(5)),
];

test('status --json has exactly the documented fields, even for stopped members', () => {
  expect(JSON.parse(formatStatusJson(rows))).toEqual({
    members: [
      {
        name: 'm1',
        state: 'healthy',
        role: 'leader',
        term: 3,
        commit: 12,
        applied: 12,
        lastIndex: 13,
        keys: 4,
        peersReachable: ['m2', 'm3', 'm4'],
        peersRelayed: [],
        whySlow: null,
        hasLeader: true,
        condition: 'healthy',
        clientUrl: 'http://127.0.0.1:2001',
        pid: 100,
        whyRefused: null,
        whyNoSpace: null,
        whyCorrupt: null,
        registersFailure: null,
        whyRegistersFull: null,
        whyWaiting: null,
        isDiskStalled: false,
        isLogSuspect: false,
        rulesVersion: 1,
        release: '1.2.3',
      },
      {
        name: 'm2',
        state: 'failed',
        role: null,
        term: null,
        commit: null,
        applied: null,
        lastIndex: null,
        keys: null,
        peersReachable: [],
        peersRelayed: [],
        whySlow: null,
        hasLeader: false,
        condition: 'unreachable',
        clientUrl: 'http://127.0.0.1:2002',
        pid: null,
        whyRefused: null,
        whyNoSpace: null,
        whyCorrupt: null,
        registersFailure: null,
        whyRegistersFull: null,
        whyWaiting: null,
        isDiskStalled: false,
        isLogSuspect: false,
        rulesVersion: null,
        release: null,
      },
      expect.objectContaining({ name: 'm5', state: 'partitioned', peersReachable: ['m4'] }),
    ],
  });
});

test('a member that reaches no majority is partitioned (2 of 3 is a majority, 2 of 4 is not)', () => {
  const statusWithOnePeer = { ...leader, peersReachable: ['m2'] };
  expect(toStatusRow(memberEntry('m1', 1), statusWithOnePeer, voters(4)).state).toBe('partitioned');
  expect(toStatusRow(memberEntry('m1', 1), statusWithOnePeer, voters(3)).state).toBe('healthy');
  expect(toStatusRow(memberEntry('m1', 1), statusWithOnePeer, voters(3, 3)).state).toBe('partitioned');
  expect(toStatusRow(memberEntry('m1', 1), { ...leader, peersReachable: [] }, voters(1)).state).toBe('healthy');
});

test('learners do not count toward a majority, and a member waiting to be added is "joining"', () => {
  const learner = { ...leader, name: 'm5', id: 5, role: 'follower', peersReachable: ['m1', 'm2'] };
  expect(toStatusRow(memberEntry('m5', 1), learner, voters(4))).toMatchObject({
    role: 'learner',
    state: 'partitioned',
  });
  expect(toStatusRow(memberEntry('m5', 1), learner, voters(3))).toMatchObject({ role: 'learner', state: 'healthy' });
  const statusWithLearnerPeer = { ...leader, peersReachable: ['m5'] };
  expect(toStatusRow(memberEntry('m1', 1), statusWithLearnerPeer, voters(3)).state).toBe('partitioned');
  const joining = { ...learner, name: 'm6', id: 6, peersReachable: [] };
  expect(toStatusRow(memberEntry('m6', 1), joining, voters(5))).toMatchObject({ role: 'joining', state: 'joining' });
});

test('explains a missing leader only for a new cluster', () => {
  const newMember = toStatusRow(memberEntry('m5', 105), { ...partitionedFollower, commit: 0 }, voters(5));
  expect(explainMissingLeader([newMember, toStatusRow(memberEntry('m2', null), null, voters(5))])).toMatch(
    /The first start needs/,
  );
  expect(explainMissingLeader(rows)).toBeNull();
  expect(explainMissingLeader([toStatusRow(memberEntry('m2', null), null, voters(5))])).toBeNull();
});

test('the table has a row for each member, aligned columns, and dashes for missing values', () => {
  const lines = formatStatusTable(rows).split('\n');
  expect(lines).toHaveLength(4);
  expect(lines[0]).toMatch(/^MEMBER {2}STATE {8}ROLE {6}TERM/);
  expect(lines[2]).toMatch(/^m2 {6}unreachable {2}- {9}- {5}-/);
  const column = lines[0]?.indexOf('CLIENT URL') ?? -1;
  for (const line of lines.slice(1)) expect(line.indexOf('http://')).toBe(column);
});

test('the table shows why a member rejects writes, instead of calling it healthy', () => {
  const noSpaceRow = toStatusRow(memberEntry('m1', 100), { ...leader, whyNoSpace: 'the quota is reached' }, voters(5));
  const text = formatStatusTable([noSpaceRow]);
  expect(text).toMatch(/^m1 +no space/m);
  expect(text).toContain('m1 rejects writes: the quota is reached');
  // Only the table shows "no space". The JSON `state` stays "healthy", because its values are a public API.
  expect(noSpaceRow.state).toBe('healthy');
});

test('a member with a CORRUPT alarm or a stalled disk is not shown as healthy', () => {
  const corrupt = toStatusRow(memberEntry('m1', 100), { ...leader, whyCorrupt: 'the hashes differ' }, voters(5));
  const stalled = toStatusRow(memberEntry('m2', 100), { ...leader, name: 'm2', isDiskStalled: true }, voters(5));
  const text = formatStatusTable([corrupt, stalled]);
  expect(text).toMatch(/^m1 +corrupt .*\nm2 +stalled /m);
  expect(text).toContain('m1 has the alarm CORRUPT: the hashes differ');
  expect(JSON.parse(formatStatusJson([corrupt])).members).toMatchObject([{ whyCorrupt: 'the hashes differ' }]);
});

test('a suspect log is shown even while there is a leader', () => {
  const row = toStatusRow(memberEntry('m1', 100), { ...leader, isLogSuspect: true }, voters(5));
  expect(formatStatusTable([row])).toContain('the log of m1 is suspect');
  expect(JSON.parse(formatStatusJson([row])).members).toMatchObject([{ isLogSuspect: true }]);
});

test('treats an invalid status as no response', () => {
  expect(parseStatus('<html>')).toBeNull();
  expect(parseStatus('null')).toBeNull();
  expect(parseStatus('{"name":"m1"}')).toBeNull();
  expect(parseStatus(JSON.stringify(leader))).toEqual(leader);
});

test('the table says what a member waits for', () => {
  const row = toStatusRow(memberEntry('m1', 100), { ...leader, whyWaiting: 'It waits for its admission.' }, voters(5));
  expect(formatStatusTable([row])).toContain('m1: It waits for its admission.');
});

test('names the cause of failed registers below the table', () => {
  const row = toStatusRow(memberEntry('m1', 100), { ...leader, registersFailure: 'EIO' }, voters(5));
  expect(formatStatusTable([row])).toContain('the registers of m1 have failed: EIO');
});

test('a link that a tunnel masks is listed below the table, and in the JSON', () => {
  const peersRelayed = [{ name: 'm2', relays: ['m3', 'm4'] }];
  const row = toStatusRow(memberEntry('m1', 100), { ...leader, peersRelayed }, voters(5));
  expect(formatStatusTable([row]).split('\n').at(-1)).toBe(
    'the link from m1 to m2 is broken: relayed through m3 and m4',
  );
  expect(JSON.parse(formatStatusJson([row])).members).toMatchObject([{ state: 'healthy', peersRelayed }]);
});

test('a member that reaches a majority, but not the leader, is named below the table', () => {
  const follower = { ...partitionedFollower, peersReachable: ['m2', 'm3', 'm4'] };
  const table = formatStatusTable(
    [leader, follower].map((each) => toStatusRow(memberEntry(each.name, 1), each, voters(5))),
  );
  expect(table.split('\n').slice(3)).toEqual([expect.stringMatching(/^m5 cannot serve/)]);
});

test.each([
  ['healthy', { applied: 4_900 }],
  ['no leader', { role: 'precandidate', leader: null }],
  ['no leader', { peersReachable: ['m3', 'm4'] }],
  ['behind', { applied: 100 }],
  ['slow', { whySlow: 'a sync of its disk takes 300 ms' }],
])('the row says "%s" for a follower with %j', (condition, fields) => {
  const first = { ...leader, applied: 5_000 };
  const follower = { ...first, name: 'm2', role: 'follower', peersReachable: ['m1', 'm3'], ...fields };
  const both = [first, follower].map((each) => toStatusRow(memberEntry(each.name, 1), each, voters(5)));
  expect(formatStatusTable(both)).toMatch(new RegExp(`^m1 +healthy .*\nm2 +${condition} `, 'm'));
  expect(JSON.parse(formatStatusJson(both)).members[1]).toMatchObject({ state: 'healthy', condition });
});

test('a member with full registers stays healthy, and the reason is shown', () => {
  const row = toStatusRow(memberEntry('m1', 100), { ...leader, whyRegistersFull: 'Delete registers.' }, voters(5));
  expect(formatStatusTable([row])).toContain('the registers of m1 are full: Delete registers.');
  expect(JSON.parse(formatStatusJson([row])).members).toMatchObject([
    { state: 'healthy', condition: 'healthy', whyRegistersFull: 'Delete registers.' },
  ]);
});
