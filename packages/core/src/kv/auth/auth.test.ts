import { beforeEach, describe, expect, test } from 'vitest';
import { ByteReader, ByteWriter, utf8 } from '../../base/bytes.ts';
import { encodeVersionUpgrade } from '../../consensus/rules-version.ts';
import { decodeKvRequest, encodeKvRequest } from '../codec.ts';
import type { AuthRequest, InternalRequest, KvRequest, KvResult, RequestOp } from '../request.ts';
import { KvSnapshotRestorer } from '../snapshot-files.ts';
import { KvStateMachine } from '../state-machine.ts';
import { ANONYMOUS, type Caller, type Permission } from './auth.ts';
import { MAX_AUTH_BYTES } from './auth-table.ts';
import type { AuthCommand } from './command.ts';

const OK = { type: 'ok' };
const error = (code: string) => ({ type: 'error', code });
const DENIED = error('permissionDenied');
const LEASE_ID = 2n ** 62n + 1n;

/**
 * Wraps a state machine. `beforeEach` adds two users: `root` may do everything, and `ann` has only the permissions that
 * a test grants.
 */
class TestMachine {
  machine = new KvStateMachine();
  #sequence = 0;

  apply(request: KvRequest): KvResult {
    const index = this.machine.appliedIndex() + 1;
    const origin = { member: 1, boot: 1, sequence: ++this.#sequence, acknowledgedThrough: 0 };
    const result = this.machine.apply({ term: 1, index, origin, command: encodeKvRequest(request) });
    if (result === null) throw new Error('a fresh proposal was not executed');
    return result;
  }

  auth(command: AuthCommand): KvResult {
    return this.apply({ type: 'auth', command });
  }

  /** Returns the identity of a user who has just logged in. `since` identifies the user's current password. */
  caller(user: string): Caller {
    return { user, since: this.machine.auth.user(user)?.since ?? 0 };
  }

  /** Executes a request as this caller: writes as log entries, reads as queries. */
  executeAs(caller: Caller, request: InternalRequest): KvResult {
    const clientRequest = { type: 'client', caller, request } as const;
    const isRead = request.type === 'range' || request.type === 'leaseGet' || request.type === 'leaseList';
    if (!isRead) return this.apply(clientRequest);
    const result = this.machine.query(clientRequest);
    expect(this.machine.read(clientRequest)).toEqual(result);
    return result;
  }

  executeAsAnn(request: InternalRequest): KvResult {
    return this.executeAs(this.caller('ann'), request);
  }

  grant(access: Permission['access'], key: string, rangeEnd = ''): void {
    const permission = { access, key: utf8(key), rangeEnd: utf8(rangeEnd) };
    expect(this.auth({ do: 'grantPermission', role: 'some', permission })).toMatchObject(OK);
  }

  serialize(): Uint8Array {
    const writer = new ByteWriter();
    this.machine.save(writer);
    return writer.finish();
  }
}

let subject: TestMachine;

beforeEach(() => {
  subject = new TestMachine();
  for (const command of [
    { do: 'addUser', user: 'root', password: utf8('#root') },
    { do: 'addRole', role: 'root' },
    { do: 'grantRole', user: 'root', role: 'root' },
    { do: 'addUser', user: 'ann', password: utf8('#ann') },
    { do: 'addRole', role: 'some' },
    { do: 'grantRole', user: 'ann', role: 'some' },
  ] satisfies AuthCommand[]) {
    expect(subject.auth(command)).toMatchObject(OK);
  }
  for (const key of ['a', 'b', 'secret']) subject.apply({ type: 'put', key: utf8(key), value: utf8('v') });
  expect(subject.auth({ do: 'enable' })).toMatchObject(OK);
});

const range = (key: string, rangeEnd = ''): RequestOp => ({ type: 'range', key: utf8(key), rangeEnd: utf8(rangeEnd) });
const put = (key: string, overrides: object = {}): RequestOp => ({
  type: 'put',
  key: utf8(key),
  value: utf8('w'),
  ...overrides,
});
const del = (key: string, overrides: object = {}): RequestOp => ({ type: 'deleteRange', key: utf8(key), ...overrides });
const txn = (success: RequestOp[], failure: RequestOp[] = []): RequestOp => ({
  type: 'txn',
  compare: [],
  success,
  failure,
});

test('from state machine version 1 on, a permission with an empty key grants nothing (AU13)', () => {
  subject.grant('readWrite', '', '\0');
  const read = { type: 'range', key: utf8('secret') } as const;
  expect(subject.executeAsAnn(read)).toMatchObject(OK);
  const index = subject.machine.appliedIndex() + 1;
  const origin = { member: 1, boot: 2, sequence: 1, acknowledgedThrough: 0 };
  subject.machine.apply({ term: 1, index, origin, command: encodeVersionUpgrade(1) });
  expect(subject.executeAsAnn(read)).toEqual(DENIED);
});

describe('authentication', () => {
  test('cannot be enabled until the root user exists and has the root role (AU1)', () => {
    const emptyMachine = new TestMachine();
    expect(emptyMachine.auth({ do: 'enable' })).toEqual(error('rootUserMissing'));
    emptyMachine.auth({ do: 'addUser', user: 'root', password: null });
    expect(emptyMachine.auth({ do: 'enable' })).toEqual(error('rootRoleMissing'));
    emptyMachine.auth({ do: 'grantRole', user: 'root', role: 'root' });
    expect(emptyMachine.auth({ do: 'enable' })).toMatchObject(OK);
  });

  test('while auth is enabled, root can neither be deleted nor lose its role (AU1)', () => {
    const forbidden: AuthCommand[] = [
      { do: 'deleteUser', user: 'root' },
      { do: 'deleteRole', role: 'root' },
      { do: 'revokeRole', user: 'root', role: 'root' },
    ];
    for (const command of forbidden) expect(subject.auth(command)).toEqual(error('invalidAuthManagement'));
    subject.auth({ do: 'disable' });
    expect(subject.auth({ do: 'deleteUser', user: 'root' })).toMatchObject(OK);
  });

  test('applies to all clients, but not to internal requests like lease expiry (etcd issue 13975) (AU2)', () => {
    expect(subject.executeAs(ANONYMOUS, put('a'))).toEqual(error('userEmpty'));
    subject.apply({ type: 'leaseGrant', id: LEASE_ID, ttlSeconds: 60 });
    const expired = { grantedAt: subject.machine.appliedIndex(), term: 1 };
    expect(subject.apply({ type: 'leaseRevoke', id: LEASE_ID, expired })).toMatchObject(OK);
    subject.auth({ do: 'disable' });
    expect(subject.executeAs(ANONYMOUS, put('a'))).toMatchObject(OK);
  });

  test('tokens become invalid when the password changes or the user is deleted (AU3)', () => {
    subject.grant('readWrite', 'a');
    const callerWithOldPassword = subject.caller('ann');
    subject.auth({ do: 'changePassword', user: 'ann', password: utf8('#new') });
    expect(subject.executeAs(callerWithOldPassword, put('a'))).toEqual(error('invalidAuthToken'));
    const callerBeforeDeletion = subject.caller('ann');
    subject.auth({ do: 'deleteUser', user: 'ann' });
    subject.auth({ do: 'addUser', user: 'ann', password: utf8('#ann') });
    subject.auth({ do: 'grantRole', user: 'ann', role: 'some' });
    expect(subject.executeAs(callerBeforeDeletion, put('a'))).toEqual(error('invalidAuthToken'));
    expect(subject.executeAsAnn(put('a'))).toMatchObject(OK);
  });

  test('a login (`letIn`) fails if the password changes between its verification and the commit (AU3)', () => {
    const { since } = subject.caller('ann');
    const login = { do: 'letIn', user: 'ann', since, token: utf8('#token') } as const;
    expect(subject.auth(login)).toMatchObject({ response: { answer: { caller: { user: 'ann', since } } } });
    subject.auth({ do: 'changePassword', user: 'ann', password: utf8('#new') });
    expect(subject.auth(login)).toEqual(error('authFailed'));
  });

  test('granting and revoking a permission take effect immediately (etcd issue 13300) (AU4)', () => {
    const caller = subject.caller('ann');
    expect(subject.executeAs(caller, put('a'))).toEqual(DENIED);
    subject.grant('write', 'a');
    expect(subject.executeAs(caller, put('a'))).toMatchObject(OK);
    subject.auth({ do: 'revokePermission', role: 'some', key: utf8('a'), rangeEnd: utf8('') });
    expect(subject.executeAs(caller, put('a'))).toEqual(DENIED);
    subject.grant('write', 'a');
    subject.auth({ do: 'deleteRole', role: 'some' });
    expect(subject.executeAs(caller, put('a'))).toEqual(DENIED);
  });
});

describe('permissions of a client', () => {
  test('read and write permissions are granted separately, by key and by range (AU5)', () => {
    subject.grant('read', 'a', 'c');
    subject.grant('write', 'x', 'y');
    expect(
      [range('a'), range('a', 'c'), put('x1'), del('x', { rangeEnd: utf8('y') })].map((r) => subject.executeAsAnn(r)),
    ).toEqual(Array(4).fill(expect.objectContaining(OK)));
    const forbidden = [range('a', 'd'), range('a', '\0'), range('c'), range('x'), put('a'), del('a'), put('y')];
    for (const request of forbidden) expect(subject.executeAsAnn(request), JSON.stringify(request)).toEqual(DENIED);
  });

  test('adjacent ranges count as one range, and a gap between ranges is not granted (AU5)', () => {
    subject.grant('read', 'a', 'c');
    subject.grant('read', 'c', 'e');
    subject.grant('read', 'f', '\0');
    expect(subject.executeAsAnn(range('a', 'e'))).toMatchObject(OK);
    expect(subject.executeAsAnn(range('f', '\0'))).toMatchObject(OK);
    expect(subject.executeAsAnn(range('a', 'g'))).toEqual(DENIED);
  });

  test('a permission for one key does not include the keys after it (GHSA-xg4h-6gfc-h4m8) (AU5)', () => {
    subject.grant('read', 'a');
    expect(subject.machine.findAuthError(subject.caller('ann'), range('a'))).toBeNull();
    expect(subject.machine.findAuthError(subject.caller('ann'), range('a', '\0'))).toBe('permissionDenied');
  });

  test('returning the previous value needs read permission, even for a put in a transaction (GHSA-x35m-3gp4-4fh5) (AU6)', () => {
    subject.grant('write', 'secret');
    expect(subject.executeAsAnn(put('secret'))).toMatchObject(OK);
    for (const request of [put('secret', { prevKv: true }), del('secret', { prevKv: true })]) {
      expect(subject.executeAsAnn(request)).toEqual(DENIED);
      expect(subject.executeAsAnn(txn([request]))).toEqual(DENIED);
    }
  });

  test('a transaction needs permission for compares, both branches, and nested transactions (GHSA-rfx7-8w68-q57q) (AU6)', () => {
    subject.grant('readWrite', 'a');
    expect(subject.executeAsAnn(txn([put('a')], [range('a')]))).toMatchObject(OK);
    expect(subject.executeAsAnn(txn([], [range('secret')]))).toEqual(DENIED);
    expect(subject.executeAsAnn(txn([txn([txn([], [put('secret')])])]))).toEqual(DENIED);
    const compare = [{ key: utf8('secret'), target: 'value', result: 'greater', value: utf8('a') }] as const;
    expect(subject.executeAsAnn({ type: 'txn', compare, success: [], failure: [] })).toEqual(DENIED);
    expect(subject.machine.revision()).toBe(5);
  });

  test('revoking a lease, or adding a key to it, needs write permission for all its keys (etcd pull 8031, 21677) (AU7)', () => {
    subject.grant('readWrite', 'a');
    expect(subject.executeAsAnn({ type: 'leaseGrant', id: LEASE_ID, ttlSeconds: 60 })).toMatchObject(OK);
    expect(subject.executeAsAnn(put('a', { lease: LEASE_ID }))).toMatchObject(OK);
    subject.apply(put('secret', { lease: LEASE_ID }));
    expect(subject.executeAsAnn(put('a', { lease: LEASE_ID }))).toEqual(DENIED);
    expect(subject.executeAsAnn(txn([put('a', { lease: LEASE_ID })]))).toEqual(DENIED);
    expect(subject.executeAsAnn({ type: 'leaseRevoke', id: LEASE_ID })).toEqual(DENIED);
    expect(subject.apply({ type: 'leaseRevoke', id: LEASE_ID })).toMatchObject(OK);
  });

  test('listing the keys of a lease needs read permission for them (etcd pull 15656) (AU7)', () => {
    subject.grant('read', 'a');
    subject.apply({ type: 'leaseGrant', id: LEASE_ID, ttlSeconds: 60 });
    subject.apply(put('a', { lease: LEASE_ID }));
    expect(subject.executeAsAnn({ type: 'leaseGet', id: LEASE_ID, keys: true })).toMatchObject(OK);
    expect(subject.executeAsAnn({ type: 'leaseList' })).toMatchObject(OK);
    subject.apply(put('secret', { lease: LEASE_ID }));
    expect(subject.executeAsAnn({ type: 'leaseGet', id: LEASE_ID, keys: true })).toEqual(DENIED);
    expect(subject.executeAsAnn({ type: 'leaseList' })).toEqual(DENIED);
    expect(subject.executeAsAnn({ type: 'leaseGet', id: LEASE_ID })).toMatchObject({ response: { keys: [] } });
  });

  test('user and role management and compaction need root; users may read their own roles (GHSA-q8m4-xhhv-38mg) (AU8)', () => {
    const forbidden: AuthRequest['command'][] = [
      { do: 'disable' },
      { do: 'status' },
      { do: 'listUsers' },
      { do: 'getUser', user: 'root' },
      { do: 'getRole', role: 'root' },
      { do: 'grantRole', user: 'ann', role: 'root' },
      { do: 'changePassword', user: 'ann', password: utf8('#mine') },
      { do: 'letIn', user: 'root', since: subject.caller('root').since, token: utf8('#forged') },
    ];
    for (const command of forbidden)
      expect(subject.executeAsAnn({ type: 'auth', command }), command.do).toEqual(DENIED);
    expect(subject.executeAsAnn({ type: 'compact', revision: 2 })).toEqual(DENIED);
    expect(subject.executeAsAnn({ type: 'auth', command: { do: 'getUser', user: 'ann' } })).toMatchObject(OK);
    expect(subject.executeAsAnn({ type: 'auth', command: { do: 'getRole', role: 'some' } })).toMatchObject(OK);
    expect(subject.executeAs(subject.caller('root'), { type: 'compact', revision: 2 })).toMatchObject(OK);
  });
});

describe('users and roles', () => {
  test('are part of the saved state, serialize deterministically, and stay in force after loading (AU9)', () => {
    subject.grant('write', 'a');
    const bytes = subject.serialize();
    const copy = new KvStateMachine();
    copy.load(new ByteReader(bytes));
    const writer = new ByteWriter();
    copy.save(writer);
    expect(writer.finish()).toEqual(bytes);
    expect(copy.auth).toMatchObject({ enabled: true, revision: subject.machine.auth.revision });
    expect(copy.findAuthError(subject.caller('ann'), put('a'))).toBeNull();
    expect(copy.findAuthError(subject.caller('ann'), put('b'))).toBe('permissionDenied');
  });

  test('stay in force in a new cluster that is restored from a snapshot (AU9)', () => {
    const copy = new KvStateMachine();
    const stage = copy.stageSnapshot();
    new KvSnapshotRestorer(stage).write(subject.machine.openSnapshot().rest());
    stage.install();
    expect(copy.findAuthError(ANONYMOUS, range('secret'))).toBe('userEmpty');
  });

  test('have a total size limit, and a change that would exceed it is rejected (AU10)', () => {
    const password = new Uint8Array(MAX_AUTH_BYTES / 2);
    expect(subject.auth({ do: 'addUser', user: 'large', password })).toMatchObject(OK);
    const revisionBefore = subject.machine.auth.revision;
    expect(subject.auth({ do: 'addUser', user: 'larger', password })).toEqual(error('authFull'));
    expect(subject.machine.auth.revision).toBe(revisionBefore);
    expect(subject.machine.auth.user('larger')).toBeUndefined();
  });

  test('every auth command round-trips through the codec inside a client request (AU11)', () => {
    const permission: Permission = { access: 'write', key: utf8('k'), rangeEnd: utf8('l') };
    const commands: AuthCommand[] = [
      { do: 'listRoles' },
      { do: 'addUser', user: '__proto__', password: null },
      { do: 'changePassword', user: 'é', password: utf8('#') },
      { do: 'grantPermission', role: 'r', permission },
      { do: 'revokePermission', role: 'r', key: utf8('k'), rangeEnd: utf8('') },
      { do: 'letIn', user: 'u', since: 7, token: utf8('t') },
    ];
    for (const command of commands) {
      const request = { type: 'client', caller: { user: 'u', since: 3 }, request: { type: 'auth', command } } as const;
      expect(decodeKvRequest(encodeKvRequest(request))).toEqual(request);
    }
    const doublyWrapped = {
      type: 'client',
      caller: ANONYMOUS,
      request: { type: 'client', caller: ANONYMOUS, request: put('a') },
    };
    expect(() => decodeKvRequest(encodeKvRequest(doublyWrapped as unknown as KvRequest))).toThrow(
      /nests one client request/,
    );
  });

  test('commands return etcd’s errors for missing, duplicate or empty names (AU12)', () => {
    const permission: Permission = { access: 'read', key: utf8('k'), rangeEnd: utf8('') };
    const cases: [AuthCommand, string][] = [
      [{ do: 'addUser', user: '', password: null }, 'userEmpty'],
      [{ do: 'addUser', user: 'ann', password: null }, 'userExists'],
      [{ do: 'getUser', user: 'x' }, 'userNotFound'],
      [{ do: 'grantRole', user: 'x', role: 'some' }, 'userNotFound'],
      [{ do: 'grantRole', user: 'ann', role: 'x' }, 'roleNotFound'],
      [{ do: 'revokeRole', user: 'ann', role: 'x' }, 'roleNotGranted'],
      [{ do: 'addRole', role: '' }, 'roleEmpty'],
      [{ do: 'addRole', role: 'some' }, 'roleExists'],
      [{ do: 'getRole', role: 'x' }, 'roleNotFound'],
      [{ do: 'grantPermission', role: 'x', permission }, 'roleNotFound'],
      [{ do: 'revokePermission', role: 'some', key: utf8('x'), rangeEnd: utf8('') }, 'permissionNotGranted'],
    ];
    const { revision } = subject.machine.auth;
    for (const [command, code] of cases) expect(subject.auth(command), command.do).toEqual(error(code));
    expect(subject.machine.auth.revision).toBe(revision);
  });
});
