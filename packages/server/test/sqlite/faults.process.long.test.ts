/**
 * Injects faults while the members transfer money between accounts: it kills or pauses member processes, and simulates
 * power losses (see power-loss.ts). POLDER_FAULTS sets the number of faults, for example 1000. POLDER_SEED sets
 * the seed.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { temporaryDirectory } from '@polder/test-support/directories';
import { loopbackMembers } from '@polder/test-support/ports';
import { waitFor } from '@polder/test-support/waiting';
import { afterEach, expect, it } from 'vitest';
import type { SqliteOptions } from '../../src/sqlite/index.ts';
import type { Audit, MemberMessage, ParentCommand } from './faults.ts';
import { losePower } from './power-loss.ts';
import { SeededRandom } from './seeded-random.ts';

const FIXTURE = fileURLToPath(new URL('faults.ts', import.meta.url));
const FAULT_COUNT = Number(process.env['POLDER_FAULTS'] ?? 12);
const SEED = Number(process.env['POLDER_SEED'] ?? 1);
/** The faults rotate, so that even a short run covers all of them. */
const FAULT_CYCLE = [
  { type: 'kill', members: 1 },
  { type: 'pause', members: 1 },
  { type: 'powerLoss', members: 1 },
  { type: 'powerLoss', members: 3 },
  { type: 'pause', members: 1 },
  { type: 'powerLoss', members: 2 },
] as const;
/**
 * The test runs until the blobs attached to transfers add up to this size. It is twice the WAL size that triggers a
 * checkpoint.
 */
const MIN_ATTACHED_BYTES = 32 * 1024 * 1024;

const FAULTS_PER_REPORT = 20;
const MAX_OUTPUT_CHARS = 8_000;

const directory = temporaryDirectory();
const children = new Set<ChildProcess>();
const acknowledgedIds = new Set<string>();
let attachedBytes = 0;
let hasCrashed = false;
/** The tail of the members' logs and error output. */
let output = '';

afterEach(() => {
  for (const child of children) child.kill('SIGKILL');
});

function recordOutput(chunk: Buffer): void {
  output = (output + chunk.toString()).slice(-MAX_OUTPUT_CHARS);
}

/**
 * One incarnation of a member. The process is spawned in advance, so that a restart is immediate. Otherwise the
 * process's startup time would exceed the intended length of most faults.
 */
class MemberProcess {
  readonly child: ChildProcess;
  readonly #lastMessageByType = new Map<MemberMessage['type'], MemberMessage>();
  acknowledgedCount = 0;
  #isKilled = false;

  constructor(options: SqliteOptions) {
    this.child = fork(FIXTURE, [JSON.stringify(options)], {
      execArgv: [],
      env: { ...process.env, NODE_COMPILE_CACHE: join(directory, 'compile-cache') },
      stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
    });
    children.add(this.child);
    for (const stream of [this.child.stdout, this.child.stderr]) stream?.on('data', recordOutput);
    this.child.on('close', (code) => {
      children.delete(this.child);
      if (code !== null || !this.#isKilled) hasCrashed = true;
    });
    this.child.on('message', (message: MemberMessage) => {
      this.#lastMessageByType.set(message.type, message);
      if (message.type !== 'acknowledged') return;
      this.acknowledgedCount++;
      acknowledgedIds.add(message.id);
      attachedBytes += message.attachmentBytes;
    });
  }

  /**
   * Kills the process, and resolves once its port and files are free. The `close` event fires only after the member's
   * child processes have exited too, because they share its stderr.
   */
  async kill(): Promise<void> {
    this.#isKilled = true;
    if (this.child.kill('SIGKILL')) await once(this.child, 'close');
  }

  async request(request: ParentCommand, response: MemberMessage['type']): Promise<MemberMessage> {
    await waitUntil('the member to start', () => this.#lastMessageByType.get('started') ?? null);
    this.child.send(request);
    return waitUntil(`the response to "${request}"`, () => this.#lastMessageByType.get(response) ?? null);
  }
}

class Member {
  readonly options: SqliteOptions;
  process: MemberProcess;
  #spareProcess: MemberProcess;

  constructor(options: SqliteOptions) {
    this.options = options;
    this.process = new MemberProcess(options);
    this.process.child.send('start');
    this.#spareProcess = new MemberProcess(options);
  }

  restart(): void {
    this.process = this.#spareProcess;
    this.process.child.send('start');
    this.#spareProcess = new MemberProcess(this.options);
  }
}

function waitUntil<Value>(what: string, probe: () => Value | null | false): Promise<Value> {
  const probeUnlessCrashed = (): Value | null | false => {
    if (hasCrashed) throw new Error('A member exited unexpectedly.');
    return probe();
  };
  return waitFor(what, probeUnlessCrashed, { timeoutMs: 120_000, pollMs: 10 }).catch((error: Error) => {
    throw new Error(`Seed ${SEED}: ${error.message} Last output:\n${output}`);
  });
}

/** Waits until each of these members has acknowledged five more transfers. */
async function waitForProgress(members: readonly Member[], phase: string): Promise<void> {
  const goals = members.map(({ process }) => [process, process.acknowledgedCount + 5] as const);
  await waitUntil(`transfers ${phase}`, () => goals.every(([process, goal]) => process.acknowledgedCount >= goal));
}

it(`no acknowledged transaction is lost or duplicated across ${FAULT_COUNT} faults`, {
  timeout: 600_000 + FAULT_COUNT * 20_000,
}, async () => {
  const addresses = await loopbackMembers(3);
  const members = addresses.map(
    ({ name }) => new Member({ name, members: addresses, dataDirectory: join(directory, name) }),
  );
  await waitForProgress(members, 'after the start');

  const random = new SeededRandom(SEED);
  const damageRandom = new SeededRandom(SEED + 1);
  const losses = { logBytes: 0, walBytes: 0 };
  let faultCount = 0;
  for (; faultCount < FAULT_COUNT || attachedBytes < MIN_ATTACHED_BYTES; faultCount++) {
    const { type, members: count } = FAULT_CYCLE[faultCount % FAULT_CYCLE.length] ?? FAULT_CYCLE[0];
    if (faultCount > 0 && faultCount % FAULTS_PER_REPORT === 0)
      console.info(`${faultCount} faults, ${acknowledgedIds.size} transactions`);
    const firstVictimIndex = random.intBelow(3);
    const victims = [...members, ...members].slice(firstVictimIndex, firstVictimIndex + count);
    await sleep(random.intBelow(300));
    if (type === 'pause') {
      for (const { process } of victims) process.child.kill('SIGSTOP');
      // Only the long pauses exceed the election timeout.
      await sleep(random.chance(0.3) ? random.intBetween(1_000, 2_000) : random.intBelow(300));
      for (const { process } of victims) process.child.kill('SIGCONT');
    } else {
      await Promise.all(victims.map(({ process }) => process.kill()));
      if (type === 'powerLoss')
        for (const { options } of victims) losePower(options.dataDirectory, damageRandom, losses);
      if (count === 1) await sleep(random.intBelow(300));
      for (const victim of victims) victim.restart();
    }
    // Usually wait for recovery, but sometimes let the next fault hit members that are still recovering.
    if (random.chance(0.75)) await waitForProgress(members, `after fault ${faultCount} (${type} of ${count} members)`);
  }
  await waitForProgress(members, 'after the last fault');

  await Promise.all(members.map(({ process }) => process.request('stop', 'idle')));
  const responses = await Promise.all(members.map(({ process }) => process.request('audit', 'audit')));
  const audits = responses.map((response) => (response as { readonly audit: Audit }).audit);
  for (const { ids, ...problems } of audits) {
    const presentIds = new Set(ids);
    const lost = [...acknowledgedIds].filter((id) => !presentIds.has(id));
    // A transfer with an unknown outcome may commit between two members' audits, so compare only the common prefix.
    const isOrderEqual = ids.every((id, index) => id === (audits[0]?.ids[index] ?? id));
    expect({ lost, isOrderEqual, ...problems }, `seed ${SEED}`).toEqual({
      lost: [],
      isOrderEqual: true,
      duplicates: 0,
      wrongBalances: 0,
      wrongAttachments: 0,
      integrity: 'ok',
    });
  }
  expect(losses.walBytes, 'bytes of WAL that power losses destroyed').toBeGreaterThan(0);
  const volume = `${acknowledgedIds.size} transactions acknowledged, with ${Math.round(attachedBytes / 2 ** 20)} MiB`;
  console.info(
    `${faultCount} faults, ${volume}; destroyed ${losses.logBytes} bytes of log and ${losses.walBytes} of WAL`,
  );
});
