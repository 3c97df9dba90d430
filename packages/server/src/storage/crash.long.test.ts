/** Kills real processes at each step of a checkpoint, a compaction, and the installation of a peer's snapshot. */

import { type ChildProcess, spawn } from 'node:child_process';
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { PutRequest, RangeRequest, RangeResponse } from '@polder/client/internal/generated/etcdserverpb/rpc';
import { GrpcClient } from '@polder/client/internal/grpc/client';
import { utf8 } from '@polder/core/internal';
import { temporaryDirectory } from '@polder/test-support/directories';
import { loopbackMembers } from '@polder/test-support/ports';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import type { MemberAddresses } from '../base/member-addresses.ts';

const FIXTURE = fileURLToPath(new URL('../../test/crash.ts', import.meta.url));
const FAST_TIMING = { electionTimeoutUs: 200_000, heartbeatUs: 20_000, proposalTimeoutUs: 2_000_000 };
const NO_CRASH_POINT = 'nowhere';
/**
 * Crash points for a single-member cluster. Each number is how many hits of the point to skip before crashing.
 */
const SINGLE_MEMBER_CRASH_POINTS: readonly [string, number][] = [
  ['checkpoint', 1],
  ['checkpoint done', 2],
  ['open segment', 2],
  ['remove segment', 0],
  ['sync', 40],
  ['sync done', 60],
  ['remove segment done', 1],
];
/**
 * Crash points during the installation of a peer's snapshot. The member first creates a store (`create`) and writes the
 * snapshot into it (`fill`). It then syncs the log record that refers to the new store (`name`), and removes the old
 * stores. The point `remove stores soon` is 1 ms after the removal starts.
 */
const INSTALL_CRASH_POINTS: readonly [string, number][] = [
  ['fill done', 0],
  ['name', 0],
  ['remove stores', 1],
  ['create', 0],
  ['create done', 0],
  ['fill', 0],
  ['name done', 0],
  ['remove stores soon', 1],
];

let directory = '';
let processes: ChildProcess[] = [];

beforeEach(() => {
  directory = temporaryDirectory();
});

afterEach(async () => {
  await Promise.all(processes.map((child) => kill(child)));
  processes = [];
});

/** Starts a member process. Resolves when it serves requests or has exited. */
async function start(
  members: MemberAddresses[],
  name: string,
  point = NO_CRASH_POINT,
  hitsToSkip = 0,
): Promise<ChildProcess> {
  const dataDirectory = join(directory, name);
  const config = {
    name,
    cluster: 'test',
    members,
    breakable: false,
    logLevel: 'silent',
    timing: FAST_TIMING,
    dataDirectory,
  };
  const args = [FIXTURE, JSON.stringify(config), point, String(hitsToSkip)];
  const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'] });
  processes.push(child);
  await new Promise<void>((resolve) => {
    child.stdout.once('data', () => resolve());
    child.once('exit', () => resolve());
  });
  return child;
}

async function waitForExit(child: ChildProcess): Promise<NodeJS.Signals | null> {
  if (child.exitCode === null && child.signalCode === null) await new Promise((resolve) => child.once('exit', resolve));
  return child.signalCode;
}

async function kill(child: ChildProcess): Promise<void> {
  child.kill('SIGKILL');
  await waitForExit(child);
}

function isAlive(child: ChildProcess): boolean {
  return child.exitCode === null && child.signalCode === null;
}

/** Returns the value for a key. Every fifth value is large enough to take the store's path for large values. */
function expectedValue(key: string): Uint8Array {
  return utf8(/[05]$/.test(key) ? key.padEnd(3_000, '.') : key);
}

/**
 * A client that fails over between members. It retries each call until it gets a response, `shouldRetry` returns false,
 * or a minute has passed.
 */
class Client {
  readonly #ports: readonly number[];
  #connection: GrpcClient | null = null;
  #portIndex = 0;

  constructor(members: readonly MemberAddresses[]) {
    this.#ports = members.map(({ clientPort = 0 }) => clientPort);
  }

  async put(key: string, shouldRetry: () => boolean): Promise<boolean> {
    const request = PutRequest.encode({
      ...PutRequest.decode(new Uint8Array(0)),
      key: utf8(key),
      value: expectedValue(key),
    });
    return (await this.#call('/etcdserverpb.KV/Put', request.finish(), shouldRetry)) !== null;
  }

  /** Returns the keys whose values are as expected. */
  async readIntactKeys(serializable: boolean): Promise<string[]> {
    const fullRange = { key: new Uint8Array([0]), rangeEnd: new Uint8Array([0]), serializable };
    const request = RangeRequest.encode({ ...RangeRequest.decode(new Uint8Array(0)), ...fullRange }).finish();
    const response = await this.#call('/etcdserverpb.KV/Range', request, () => true);
    if (response === null) throw new Error('no member responded');
    const pairs = RangeResponse.decode(response).kvs.map(({ key, value }) => ({
      key: Buffer.from(key).toString(),
      value,
    }));
    return pairs.filter(({ key, value }) => Buffer.from(value).equals(expectedValue(key))).map(({ key }) => key);
  }

  async close(): Promise<void> {
    await this.#connection?.close();
    this.#connection = null;
  }

  async #call(path: string, request: Uint8Array, shouldRetry: () => boolean): Promise<Uint8Array | null> {
    const deadline = Date.now() + 60_000;
    while (shouldRetry() && Date.now() < deadline) {
      try {
        const port = this.#ports[this.#portIndex % this.#ports.length] ?? 0;
        this.#connection ??= await GrpcClient.connect('127.0.0.1', port, 1_000);
        return await this.#connection.call(path, request, { timeoutMs: 3_000 });
      } catch {
        await this.close();
        this.#portIndex++;
        await new Promise((resolve) => setTimeout(resolve, 10));
      }
    }
    return null;
  }
}

/** Puts keys until `shouldStop` returns true, and returns the acknowledged ones. */
async function putUntil(client: Client, prefix: string, shouldStop: (putCount: number) => boolean): Promise<string[]> {
  const ackedKeys: string[] = [];
  for (let i = 0; !shouldStop(i); i++) {
    const key = `${prefix} ${String(i).padStart(4, '0')}`;
    if (await client.put(key, () => !shouldStop(i))) ackedKeys.push(key);
  }
  return ackedKeys;
}

describe('R29: crash recovery', () => {
  it.each(SINGLE_MEMBER_CRASH_POINTS)('a crash at "%s" loses no acknowledged write', async (point, hitsToSkip) => {
    const members = await loopbackMembers(1);
    const client = new Client(members);
    const ackedKeys: string[] = [];
    // On a busy machine the process may die before its first response. In that case, retry with a later crash.
    for (let extraHits = 0; extraHits < 10 && ackedKeys.length === 0; extraHits++) {
      const child = await start(members, 'm1', point, hitsToSkip + extraHits);
      ackedKeys.push(...(await putUntil(client, 'key', (putCount) => !isAlive(child) || putCount === 2_000)));
      expect(await waitForExit(child), 'the process was killed at the crash point').toBe('SIGKILL');
    }
    await start(members, 'm1');
    expect(await client.readIntactKeys(false)).toEqual(expect.arrayContaining(ackedKeys));
    expect(ackedKeys.length).toBeGreaterThan(0);
    await client.close();
  });

  it('a member that is killed at any step of installing a peer’s snapshot restarts and catches up', async () => {
    const members = await loopbackMembers(3);
    const [first, second, third] = members;
    if (first === undefined || second === undefined || third === undefined) throw new Error('expected three members');
    const children = await Promise.all(members.map(({ name }) => start(members, name)));
    const client = new Client([first, second]);
    const laggingClient = new Client([third]);
    let laggingProcess = children[2] as ChildProcess;
    // A new cluster tolerates no failure until all three members have participated. A successful read through a member
    // proves that it has participated.
    for (const member of members) {
      const memberClient = new Client([member]);
      await memberClient.readIntactKeys(false);
      await memberClient.close();
    }
    for (const [point, hitsToSkip] of INSTALL_CRASH_POINTS) {
      await kill(laggingProcess);
      const ackedKeys = await putUntil(client, point, (putCount) => putCount === 60);
      laggingProcess = await start(members, 'm3', point, hitsToSkip);
      expect(await waitForExit(laggingProcess), `killed at ${point}`).toBe('SIGKILL');
      laggingProcess = await start(members, 'm3');
      await expect.poll(() => laggingClient.readIntactKeys(true)).toEqual(expect.arrayContaining(ackedKeys));
      // Write enough to trigger a snapshot on the leader while m3 is caught up. Otherwise the leader would keep its
      // older log entries, and m3 would not need a snapshot in the next iteration.
      ackedKeys.push(...(await putUntil(client, `${point}, after`, (putCount) => putCount === 45)));
      await expect.poll(() => laggingClient.readIntactKeys(true)).toEqual(expect.arrayContaining(ackedKeys));
    }
    await expect.poll(async () => (await readdir(join(directory, 'm3'))).filter(isStore)).toHaveLength(1);
    await Promise.all([client.close(), laggingClient.close()]);
  });
});

function isStore(name: string): boolean {
  return /^store-\d+-\d+$/.test(name);
}
