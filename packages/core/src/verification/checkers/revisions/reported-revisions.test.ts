/** V5 to V7 in the titles refer to checkers/SPEC.md. The name of each watch begins with its member, such as `m2`. */
import { beforeEach, expect, test } from 'vitest';
import { type MemberReport, type ReportedChange, RevisionChecker } from './reported-revisions.ts';

let violations: string[];
let checker: RevisionChecker;

beforeEach(() => {
  violations = [];
  checker = new RevisionChecker((_, message) => violations.push(message));
});

const put = (revision: number, key: string, value = `v${revision}`): ReportedChange => ({ revision, key, value });
const deletion = (revision: number, key: string): ReportedChange => ({ revision, key, value: null });

/**
 * Records a new watch. `minRevision` is the highest revision that the member had returned before the request was sent.
 */
function watch(name: string, startRevision: number | null, revision: number, minRevision = 0): void {
  checker.add({
    type: 'watch',
    watch: name,
    member: name.slice(0, 2),
    atLeast: minRevision,
    from: startRevision,
    revision,
  });
}

function notify(name: string, ...changes: readonly ReportedChange[]): void {
  checker.add({ type: 'changes', watch: name, changes, through: changes.at(-1)?.revision ?? 0 });
}

/** Records m3's response to a read request. Each element of `kvs` is [key, value, modRevision]. */
function read(
  request: Extract<MemberReport, { type: 'read' }>['asked'],
  revision: number,
  kvs: readonly (readonly [string, string, number])[],
  minRevision = 0,
): void {
  const keyValues = kvs.map(([key, value, modRevision]) => ({ key, value, modRevision }));
  checker.add({
    type: 'read',
    member: 'm3',
    atLeast: minRevision,
    asked: request,
    answer: { revision, kvs: keyValues },
  });
}

/** Makes m1 report four revisions to a watch. */
function notifyFourRevisions(): void {
  watch('m1', 2, 1);
  notify('m1', put(2, 'a'), put(3, 'b'), put(3, 'c'));
  notify('m1', deletion(4, 'a'), put(5, 'b'));
}

test('V5: accepts watches that receive every change once and in order, wherever they resume', () => {
  notifyFourRevisions();
  watch('m2 new', null, 3);
  notify('m2 new', deletion(4, 'a'), put(5, 'b'));
  watch('m2', checker.resumeRevision('m2'), 5);
  notify('m2', put(2, 'a'));
  watch('m2', checker.resumeRevision('m2'), 5);
  notify('m2', put(3, 'c'), put(3, 'b'), deletion(4, 'a'), put(5, 'b'));
  expect([checker.resumeRevision('m1'), checker.resumeRevision('m2'), checker.watchedRevision]).toEqual([6, 6, 5]);
  expect(violations).toEqual([]);
});

test.each([
  [
    'misses a revision',
    [put(2, 'a'), deletion(4, 'a')],
    'm2 sent a watch notification for revision 3: nothing; m1 reported: b=v3, c=v3',
  ],
  ['misses a key of a revision', [put(2, 'a'), put(3, 'c')], 'revision 3: c=v3; m1 reported: b=v3, c=v3'],
  ['receives a different value', [put(2, 'a', 'x')], 'revision 2: a=x; m1 reported: a=v2'],
  ['receives a change twice', [put(2, 'a'), put(2, 'a')], 'revision 2: a=v2, a=v2; m1 reported: a=v2'],
  ['receives changes out of order', [put(3, 'b'), put(3, 'c'), put(2, 'a')], 'for revision 2 after 3'],
] as const)('V5: reports a watch that %s', (_, changes, message) => {
  notifyFourRevisions();
  watch('m2', 2, 1);
  notify('m2', ...changes);
  expect(violations.join('\n')).toContain(message);
});

test('V5: reports a watch that receives a change from before its start, or skips a revision', () => {
  watch('m1 new', null, 8);
  notify('m1 new', put(8, 'a'), put(9, 'a'));
  notify('m1 new', put(11, 'a'));
  expect(violations).toEqual([
    'm1 sent a watch notification for revision 8, although the watch resumes after 8',
    'm1 sends a watch no changes for revision 10, which must have changed something',
  ]);
});

test('V5: accepts the changes of one revision in any order, but not a different value', () => {
  notifyFourRevisions();
  watch('m2', 3, 5);
  notify('m2', put(3, 'c'), put(3, 'b'));
  expect(violations).toEqual([]);
  notify('m2', deletion(4, 'a'), put(5, 'b', 'other'));
  expect(violations).toEqual(['m2 sent a watch notification for revision 5: b=other; m1 reported: b=v5']);
});

test('V5: reports a member that claims to have compacted changes that it still has', () => {
  notifyFourRevisions();
  checker.add({ type: 'compacted', watch: 'm1', from: 9 });
  expect([violations, checker.resumeRevision('m1')]).toEqual([[], 9]);
  checker.add({ type: 'compacted', watch: 'm1', from: 7 });
  expect(violations).toEqual(['m1 reports revision 9 as compacted, yet offers to resume at 7']);
});

test('V6: reports a member whose revision goes backwards, but not reordered concurrent responses', () => {
  notifyFourRevisions();
  const minRevision = checker.highestRevision('m3');
  read({ key: 'b' }, 5, [['b', 'v5', 5]], minRevision);
  read({ key: 'b' }, 3, [['b', 'v3', 3]], minRevision);
  expect(violations).toEqual([]);
  read({ key: 'b' }, 3, [['b', 'v3', 3]], checker.highestRevision('m3'));
  watch('m3', null, 4, checker.highestRevision('m3'));
  expect(violations).toEqual([
    'm3 answers a read at revision 3, after it had shown 5',
    'm3 accepts a watch at revision 4, after it had shown 5, so it will report old changes as new ones',
  ]);
});

test('V6: a member that announced it is behind may serve stale reads, but not start a new watch', () => {
  notifyFourRevisions();
  read({ key: 'b' }, 5, [['b', 'v5', 5]]);
  // m3 announces that it restarted without a quorum, so its reads may be stale.
  checker.add({ type: 'alone', member: 'm3' });
  read({ key: 'b' }, 3, [['b', 'v3', 3]], 5);
  expect(violations).toEqual([]);
  watch('m3', checker.resumeRevision('m3'), 3, 5);
  expect(violations).toEqual([]);
  watch('m3', null, 3, 5);
  expect(violations).toHaveLength(1);
  read({ key: 'b' }, 5, [['b', 'v5', 5]], 5);
  read({ key: 'b' }, 4, [['b', 'v3', 3]], 5);
  expect(violations).toHaveLength(2);
});

test('V7: reports a read that contradicts watch events, even if the events arrive later', () => {
  read({ key: 'a', end: '\u0000' }, 5, [
    ['b', 'v5', 5],
    ['c', 'v3', 3],
  ]);
  read({ key: 'a', end: 'c', revision: 3 }, 5, [
    ['a', 'v2', 2],
    ['b', 'v3', 3],
  ]);
  read({ key: 'a' }, 4, []);
  read({ key: 'b', revision: 4 }, 5, [['b', 'v5', 5]]);
  notifyFourRevisions();
  read({ key: 'a', revision: 2 }, 5, []);
  expect(violations).toEqual([
    'm3 answers that at revision 4 there was b=v5 of revision 5, but watches reported b=v3 of revision 3',
    'm3 answers that at revision 2 there was nothing, but watches reported a=v2 of revision 2',
  ]);
});

test('the checker resumes from its saved state', () => {
  notifyFourRevisions();
  watch('m2 new', null, 7);
  notify('m2 new', put(8, 'd'));
  read({ key: 'd' }, 8, []);
  checker = new RevisionChecker((_, message) => violations.push(message), JSON.parse(JSON.stringify(checker.state)));
  expect([checker.watchedRevision, checker.resumeRevision('m2 new'), checker.highestRevision('m3')]).toEqual([5, 9, 8]);
  notify('m1', put(6, 'a'), put(7, 'a'), put(8, 'd'));
  expect(violations).toEqual([
    'm3 answers that at revision 8 there was nothing, but watches reported d=v8 of revision 8',
  ]);
});
