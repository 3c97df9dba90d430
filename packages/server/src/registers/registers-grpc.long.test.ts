/**
 * Tests the registers' gRPC service with a client generated solely from the documented proto file. In a request,
 * `terms` holds the options. In a response, `served` holds the consistency level used, the members reached and the
 * session token.
 */

import { fileURLToPath } from 'node:url';
import { credentials, loadPackageDefinition, type Metadata, status } from '@grpc/grpc-js';
import { loadSync } from '@grpc/proto-loader';
import { Failure, Failure_Outcome } from '@polder/client/internal/generated/polder/registers/v1/registers';
import { decodeDetails } from '@polder/client/internal/grpc/details';
import { GrpcCode, type GrpcError } from '@polder/client/internal/grpc/status';
import { closeMembers } from '@polder/test-support/in-process-cluster';
import { setLinks } from '@polder/test-support/links';
import { retryOn } from '@polder/test-support/waiting';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { startRegistersCluster } from '../../test/registers.ts';
import { withGrpcErrors } from '../api/registers/grpc-failure.ts';
import { type Member } from '../index.ts';
import { RegisterError } from './error.ts';

interface RpcResponse {
  readonly served: { readonly level: string; readonly reached: readonly string[]; readonly token?: Buffer };
  readonly tag?: string;
  readonly value?: Buffer;
  readonly is_in_store?: boolean;
  readonly entries?: readonly { readonly key: string; readonly value: Buffer }[];
  readonly more?: boolean;
  readonly siblings?: readonly { readonly value: Buffer }[];
  readonly context?: Buffer;
  readonly state?: string;
}

type Call = (request: object, options: object, done: (error: Error | null, response: RpcResponse) => void) => unknown;
type Stub = Record<'Siblings' | 'Read' | 'Write' | 'Delete' | 'Range' | 'Status', Call> & { close(): void };

const PROTO = fileURLToPath(new URL('../../proto/polder/registers/v1/registers.proto', import.meta.url));

let members: readonly [Member, Member, Member];
const stubs: Stub[] = [];

function call(
  member: number,
  method: keyof Stub & Capitalize<string>,
  request: object,
  timeoutMs = 10_000,
): Promise<RpcResponse> {
  const stub = stubs[member] as Stub;
  return new Promise((resolve, reject) => {
    stub[method as 'Read'](request, { deadline: Date.now() + timeoutMs }, (error, response) =>
      error === null ? resolve(response) : reject(error),
    );
  });
}

async function expectFailure(pendingCall: Promise<unknown>): Promise<{ status: number; failure: Failure | null }> {
  const error = await pendingCall.then(
    () => null,
    (reason: unknown) => reason as { code: number; metadata: Metadata },
  );
  if (error === null) throw new Error('expected the call to fail');
  const [trailer] = error.metadata.get('grpc-status-details-bin');
  const [detail] = trailer === undefined ? [] : decodeDetails((trailer as Buffer).toString('base64'));
  return { status: error.code, failure: detail === undefined ? null : Failure.decode(detail.value) };
}

beforeAll(async () => {
  members = await startRegistersCluster('tcp', { registers: { buckets: [{ prefix: 'carts/', admits: 'siblings' }] } });
  const definition = loadSync(PROTO, { keepCase: true, longs: String, enums: String, defaults: false });
  const loaded = loadPackageDefinition(definition) as unknown as {
    polder: { registers: { v1: { Registers: new (address: string, channel: object) => Stub } } };
  };
  for (const { clientUrl } of members) {
    stubs.push(new loaded.polder.registers.v1.Registers(new URL(clientUrl ?? '').host, credentials.createInsecure()));
  }
});

afterAll(async () => {
  for (const stub of stubs) stub.close();
  await closeMembers();
});

test('writes, reads, lists and deletes at a consistency level, and reports the members reached', async () => {
  const options = { level: 'STRONG' };
  const writeResponse = await call(0, 'Write', { key: 'name', value: Buffer.from('taken'), terms: options });
  expect(writeResponse.served.level).toBe('STRONG');
  expect(writeResponse.served.reached.length).toBeGreaterThanOrEqual(2);
  const read = await call(1, 'Read', { key: 'name', terms: options });
  expect(read.value?.toString()).toBe('taken');
  expect(read.tag).toBe(writeResponse.tag);
  await call(0, 'Write', { key: 'names', value: Buffer.from([0xff]) });
  const range = await call(0, 'Range', { prefix: 'name', limit: 1 });
  expect(range).toMatchObject({ entries: [{ key: 'name' }], more: true, served: { level: 'EVENTUAL' } });
  await call(0, 'Delete', { key: 'name', terms: options });
  expect((await call(1, 'Read', { key: 'name', terms: options })).value).toBeUndefined();
});

test('a session token is valid on every member', async () => {
  const level = 'CAUSAL';
  const writeResponse = await call(0, 'Write', {
    key: 'question',
    value: Buffer.from('why'),
    terms: { level, token: Buffer.alloc(0) },
  });
  const readResponse = await call(2, 'Read', { key: 'question', terms: { level, token: writeResponse.served.token } });
  expect(readResponse.value?.toString()).toBe('why');
  expect((await call(0, 'Read', { key: 'question' })).served.token).toBeUndefined();
});

test('keeps concurrent values under a `siblings` prefix, and replaces those that the causal context covers', async () => {
  const key = 'carts/a';
  for (const item of ['milk', 'bread'])
    await call(0, 'Write', { key, value: Buffer.from(item), context: Buffer.alloc(0) });
  const { siblings = [], context } = await call(0, 'Siblings', { key });
  expect(siblings.map(({ value }) => value.toString())).toEqual(['bread', 'milk']);
  await call(0, 'Delete', { key, context });
  expect((await call(0, 'Siblings', { key })).siblings ?? []).toEqual([]);
  expect(await expectFailure(call(0, 'Read', { key }))).toMatchObject({ status: 9, failure: { code: 'SiblingsOnly' } });
});

test('Read reports when a key is in the key-value store instead, and Status returns the state', async () => {
  await members[0].put('elsewhere', 'v');
  expect(await call(0, 'Read', { key: 'elsewhere' })).toMatchObject({ is_in_store: true });
  expect((await call(0, 'Status', {})).state).toBe('ready');
});

test('a failed call reports its outcome in its status details', async () => {
  const invalidOptionsError = await expectFailure(
    call(0, 'Read', { key: 'k', terms: { level: 'STRONG', degrade_to: 'STRONG' } }),
  );
  expect(invalidOptionsError).toMatchObject({ status: 3, failure: { code: 'InvalidRequest', outcome: 1 } });
  const unknownLevel = await expectFailure(call(0, 'Read', { key: 'k', terms: { level: 9 } }));
  expect(unknownLevel).toMatchObject({ status: 3, failure: { code: 'InvalidRequest' } });

  await setLinks(members[0], 'block');
  const options = { level: 'STRONG', timeout_ms: 200 };
  const value = Buffer.from('v');
  const partitionError = await expectFailure(call(0, 'Write', { key: 'k', value, terms: options }));
  expect(partitionError).toMatchObject({ status: 14, failure: { code: 'NoMajority', outcome: 1 } });
  expect(partitionError.failure?.tag).toBeUndefined();
  const readWithShortDeadline = () => call(0, 'Read', { key: 'k', terms: { level: 'STRONG' } }, 400);
  const deadlineError = await expectFailure(
    retryOn(readWithShortDeadline, ({ code }) => code === status.DEADLINE_EXCEEDED),
  );
  expect(deadlineError).toMatchObject({ status: 14, failure: { code: 'NoMajority' } });
  const writeDegradable = () => call(0, 'Write', { key: 'k', value, terms: { ...options, degrade_to: 'EVENTUAL' } });
  const degraded = await retryOn(writeDegradable, ({ code }) => code === status.UNAVAILABLE);
  expect(degraded.served).toMatchObject({ level: 'EVENTUAL', reached: ['1'] });
  await setLinks(members[0], 'clear');
});

test('an indeterminate write returns its tag and a non-retryable status', async () => {
  const tag = '1.0@1.1.1';
  const unknownOutcomeError = new RegisterError('NoMajority', 'unknown', { reached: [1], tag });
  const error = await withGrpcErrors(() => Promise.reject(unknownOutcomeError)).catch(
    (reason: unknown) => reason as GrpcError,
  );
  expect(error.code).toBe(GrpcCode.unknown);
  const failures = error.details.map(({ value }) => Failure.decode(value));
  expect(failures).toEqual([
    { outcome: Failure_Outcome.UNKNOWN, code: 'NoMajority', reached: [1n], tag, reason: unknownOutcomeError.reason },
  ]);
});
