/** The short life of one of three members, which a supervisor restarts whenever it stops. */
import { mkdirSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { defined } from '@polder/core/internal';
import { temporaryDirectory } from '@polder/test-support/directories';
import { waitFor } from '@polder/test-support/waiting';
import { expect } from 'vitest';
import { LocalNetwork } from '../../../src/host/local-network.ts';
import { type StateKind, SUBJECTS, type Subject } from './subjects.ts';

const VICTIM = 'victim';
const MEMBERS = ['a', 'b', VICTIM].map((name, i) => ({ name, id: i + 1 }));
const TIMING = { electionTimeoutUs: 150_000, heartbeatUs: 15_000 };
/** Enough writes that an absent member needs a snapshot. */
const WRITES_PER_STEP = 10;

export class Life {
  readonly #root = temporaryDirectory();
  /** Contains the victim's data directory and its backup. */
  readonly victimDirectory = join(this.#root, VICTIM);
  /** The victim's warnings and errors, from its log and from its calls. */
  readonly reports: string[] = [];
  /** How often the victim stopped, or failed to start. */
  stopCount = 0;
  /** False while the victim starts or closes. */
  isRunning = false;
  readonly #kind: StateKind;
  readonly #network = new LocalNetwork();
  readonly #subjects = new Map<string, Subject>();
  readonly #acknowledged: number[] = [];
  #hasStopped = false;

  constructor(kind: StateKind) {
    this.#kind = kind;
    mkdirSync(this.victimDirectory);
  }

  /** `onEnd` is called before the final checks, which need a healthy disk. */
  async run(onEnd: () => void): Promise<void> {
    try {
      await Promise.all([this.#start('a'), this.#start('b'), this.#startVictim()]);
      // Each of the others needs the victim once, before they can serve without it.
      for (const name of ['a', 'b'])
        await this.#retry(name, async (subject) =>
          expect(subject.member.leader() !== null && (subject.hasJoined?.() ?? true)).toBe(true),
        );
      await this.#write(VICTIM);
      // The victim receives a snapshot, and then sends one: only it has the entries that b lacks.
      this.#network.cut(VICTIM);
      await this.#write('a');
      this.#network.heal();
      await this.#verify(VICTIM);
      this.#network.cut('b');
      await this.#write(VICTIM);
      this.#network.heal();
      this.#network.cut('a');
      await this.#verify('b');
      this.#network.heal();
      await this.#retry(VICTIM, async (subject) =>
        subject.backup?.(join(this.victimDirectory, `backup-${this.reports.length}`)),
      );
      await this.#restartVictim();
      await this.#write(VICTIM, 1);
      onEnd();
      for (const { name } of MEMBERS) await this.#verify(name);
      expect(readdirSync(this.victimDirectory).filter((name) => name.includes('.part'))).toEqual([]);
    } finally {
      onEnd();
      await Promise.all([...this.#subjects.values()].map(({ member }) => member.close({ graceful: false })));
      rmSync(this.#root, { recursive: true, force: true, maxRetries: 5 });
    }
  }

  #get(name: string): Subject {
    return defined(this.#subjects.get(name), 'the member has started');
  }

  async #start(name: string): Promise<void> {
    const logging =
      name === VICTIM ? { logLevel: 'warn', logTo: { write: (line: string) => void this.reports.push(line) } } : {};
    const dataDirectory = join(this.#root, name, 'data');
    this.#subjects.set(
      name,
      await SUBJECTS[this.#kind]({
        name,
        members: MEMBERS,
        network: this.#network,
        timing: TIMING,
        dataDirectory,
        ...logging,
      }),
    );
  }

  async #startVictim(): Promise<void> {
    for (;;) {
      try {
        await this.#start(VICTIM);
        break;
      } catch (error) {
        this.reports.push(String(error));
        if (++this.stopCount > 3) throw error;
      }
    }
    this.#hasStopped = false;
    this.isRunning = true;
    void this.#get(VICTIM).member.stopped.then(() => {
      this.#hasStopped = true;
    });
  }

  async #restartVictim(): Promise<void> {
    const victim = this.#get(VICTIM);
    this.isRunning = false;
    await victim.member.close({ graceful: false });
    const error = await victim.member.stopped;
    if (error !== null) this.reports.push(String(error));
    if (error !== null || victim.hasFailed?.() === true) this.stopCount++;
    // The other two must serve without the victim, unless they still need it to form the cluster.
    this.#network.heal();
    const last = this.#acknowledged.at(-1);
    if (last !== undefined) await this.#retry('a', (subject) => subject.add(last));
    await this.#startVictim();
  }

  async #retry(name: string, call: (subject: Subject) => Promise<unknown>): Promise<void> {
    const attempt = async (): Promise<boolean> => {
      if (this.isRunning && (this.#hasStopped || this.#get(VICTIM).hasFailed?.() === true)) await this.#restartVictim();
      try {
        await call(this.#get(name));
        return true;
      } catch (error) {
        if (name === VICTIM) this.reports.push(String(error));
        // A victim that repairs itself needs both peers.
        if (this.reports.some((report) => report.includes('Corrupt'))) this.#network.heal();
        return false;
      }
    };
    await waitFor(`a call at ${name}`, attempt, { timeoutMs: 20_000 });
  }

  async #write(name: string, count = WRITES_PER_STEP): Promise<void> {
    for (let i = 0; i < count; i++) {
      const value = this.#acknowledged.length + 1;
      await this.#retry(name, (subject) => subject.add(value));
      this.#acknowledged.push(value);
    }
  }

  async #verify(name: string): Promise<void> {
    let values: number[] = [];
    await this.#retry(name, async (subject) => {
      values = await subject.list();
    });
    expect(values.toSorted((a, b) => a - b)).toEqual(this.#acknowledged);
  }
}
