/** A whole cluster inside one process, without ports or files, for learning and for tests. */
import type { inProcess } from '@polder/client';
import { PolderError } from '@polder/core';
import { ANYTHING, checkArgument, createValidator, DURATION, fields, WAIT_OPTIONS } from '../../base/arguments.ts';
import { SYSTEM_CLOCK } from '../../base/clock.ts';
import { toMs } from '../../base/duration.ts';
import { abortError, OperationError } from '../../base/errors.ts';
import { sleep, withDeadline } from '../../base/waiting.ts';
import { LocalNetwork, type NetworkConditions } from '../../host/local-network.ts';
import { MemoryVolume } from '../../storage/memory-disk.ts';
import { type Member, type MemberOptions, type MemberStatus, startMember } from './member.ts';

interface WaitOptions {
  /** Milliseconds, or a duration such as `'5s'`. Default: 30 s. */
  readonly timeout?: number | string;
  /** Ends the wait with `Aborted`. */
  readonly signal?: AbortSignal;
}

export interface ClusterOptions
  extends WaitOptions,
    Pick<MemberOptions, 'consensus' | 'timing' | 'registers' | 'logLevel'> {
  /** The number of members, which are named m1, m2 and so on. Default: 3. */
  readonly members?: number;
}

/** A failed member has the role `down`, and otherwise its last status. */
export type ClusterMemberStatus = Omit<MemberStatus, 'role'> & {
  readonly name: string;
  readonly role: MemberStatus['role'] | 'down';
};

type Client = ReturnType<typeof inProcess>;

/** One member through all its restarts. */
interface Slot {
  member: Member;
  isDown: boolean;
  /** The end of the latest `fail` or `recover`. */
  change: Promise<unknown>;
  readonly start: () => Promise<Member>;
  readonly client: Client;
}

const MAX_MEMBERS = 31;
const DEFAULT_TIMEOUT_MS = 30_000;
const RETRY_MS = 20;
const WAIT_FIELDS = { timeout: DURATION, signal: WAIT_OPTIONS.signal };
export const MEMBER_COUNT = createValidator(
  (value) => Number.isInteger(value) && Number(value) >= 1 && Number(value) <= MAX_MEMBERS,
  `a number from 1 to ${MAX_MEMBERS}`,
);
const OPTIONS = fields<ClusterOptions>({
  ...WAIT_FIELDS,
  members: MEMBER_COUNT,
  // `startMember` checks these.
  consensus: ANYTHING,
  timing: ANYTHING,
  registers: ANYTHING,
  logLevel: ANYTHING,
});

/**
 * Starts a cluster in this process. Resolves when every member serves the store and the registers.
 *
 * @param options The number of members, the settings that they share, and the limits of the wait for their start.
 */
export function startCluster(options: ClusterOptions = {}): Promise<Cluster> {
  return Cluster.start(options);
}

export class Cluster implements AsyncDisposable {
  readonly names: readonly string[];
  readonly #network = new LocalNetwork();
  readonly #slots = new Map<string, Slot>();
  #isClosed = false;

  private constructor(size: number) {
    this.names = Object.freeze(Array.from({ length: size }, (_, index) => `m${index + 1}`));
  }

  static async start(options: ClusterOptions): Promise<Cluster> {
    checkArgument(OPTIONS, options, 'options', 'startCluster({ members: 5 })');
    const { members = 3, timeout: _timeout, signal: _signal, ...memberOptions } = options;
    const cluster = new Cluster(members);
    const starts = cluster.names.map((name) => cluster.#addMember(name, memberOptions));
    try {
      await Promise.all(starts);
      await cluster.#retry(options, async (signal) => {
        await Promise.all(cluster.#running.map((member) => member.get('probe', { signal })));
        return cluster.#running.every(({ registers }) => registers.status().state === 'ready') || undefined;
      });
      return cluster;
    } catch (error) {
      await Promise.allSettled(starts);
      await cluster.close();
      throw error;
    }
  }

  /** Returns the client that talks only to this member. Its calls fail while the member is down. */
  client(name: string): Client {
    return this.#findSlot(name).client;
  }

  /** Waits for a leader that a majority confirms, and returns its name. Throws `NoLeader` at the timeout. */
  async leader(options: WaitOptions = {}): Promise<string> {
    checkArgument(fields<WaitOptions>(WAIT_FIELDS), options, 'options', "cluster.leader({ timeout: '5s' })");
    return this.#retry(options, async (signal) => {
      const witness = await Promise.any(
        this.#running.map((member) => member.get('probe', { signal }).then(() => member)),
      );
      const { term } = witness.status();
      return this.status().find((status) => status.role === 'leader' && status.term === term)?.name;
    });
  }

  /** What each member believes now. A leader that was just cut off still reports that role. */
  status(): ClusterMemberStatus[] {
    return this.names.map((name) => {
      const { member, isDown } = this.#findSlot(name);
      const status = member.status();
      return { name, ...status, role: isDown ? 'down' : status.role };
    });
  }

  /** Lets each member reach only its own group. Members that are not named form one more group. */
  partition(...groups: readonly (readonly string[])[]): void {
    this.#network.partition(...groups);
  }

  /** Ends the partition. */
  heal(): void {
    this.#network.heal();
  }

  /** Delays or drops the messages between members. `{}` restores a perfect network. */
  setNetworkConditions(conditions: NetworkConditions): void {
    this.#network.setConditions(conditions);
  }

  /** Stops a member as if it had crashed. It keeps its disk. */
  fail(name: string): Promise<void> {
    return this.#change(name, async (slot) => {
      slot.isDown = true;
      await slot.member.close({ graceful: false });
    });
  }

  /** Restarts a failed member from its disk. */
  recover(name: string): Promise<void> {
    return this.#change(name, async (slot) => {
      this.#throwIfClosed();
      if (slot.isDown) slot.member = await slot.start();
      slot.isDown = false;
    });
  }

  /** Closes all clients and members. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.allSettled([...this.#slots.values()].map(({ client }) => client.close()));
    await Promise.all([...this.#slots.keys()].map((name) => this.fail(name)));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #addMember(name: string, options: MemberOptions): Promise<void> {
    // Servers load this module too, and do not need the client.
    const { inProcess } = await import('@polder/client');
    const members = this.names.map((each, index) => ({ name: each, id: index + 1 }));
    const volumes = { consensus: new MemoryVolume(), registers: new MemoryVolume() };
    const start = () => startMember({ ...options, name, members, network: this.#network }, { volumes });
    const current = (): Required<Parameters<typeof inProcess>[0]> => {
      const { member, isDown } = this.#findSlot(name);
      if (isDown)
        throw new OperationError('NoLeader', 'notApplied', `Member ${name} is down. Recover it, or ask another.`);
      return member;
    };
    const client = inProcess({
      propose: async (...input) => current().propose(...input),
      read: async (...input) => current().read(...input),
      watch: (...input) => current().watch(...input),
      keepAlive: async (...input) => current().keepAlive(...input),
      callRegisters: (...input) => this.#findSlot(name).member.callRegisters(...input),
    });
    this.#slots.set(name, { member: await start(), isDown: false, change: Promise.resolve(), start, client });
  }

  get #running(): Member[] {
    return [...this.#slots.values()].filter(({ isDown }) => !isDown).map(({ member }) => member);
  }

  #findSlot(name: string): Slot {
    const slot = this.#slots.get(name);
    if (slot !== undefined) return slot;
    throw new PolderError('UnknownMember', `There is no member named ${name}. Use one of ${this.names.join(', ')}.`);
  }

  async #change(name: string, apply: (slot: Slot) => Promise<void>): Promise<void> {
    const slot = this.#findSlot(name);
    const change = slot.change.then(() => apply(slot));
    slot.change = change.catch(() => undefined);
    await change;
  }

  #throwIfClosed(): void {
    if (this.#isClosed) throw new OperationError('Stopped', 'notApplied', 'The cluster is closed. Start a new one.');
  }

  /** Repeats an attempt until it returns a value. */
  #retry<Value>(
    { timeout = DEFAULT_TIMEOUT_MS, signal }: WaitOptions,
    attempt: (signal: AbortSignal) => Promise<Value | undefined>,
  ): Promise<Value> {
    return withDeadline(SYSTEM_CLOCK, { signal, timeoutMs: toMs(timeout) }, async (deadline) => {
      do {
        this.#throwIfClosed();
        const value = await attempt(deadline).catch(() => undefined);
        if (value !== undefined) return value;
      } while (await sleep(SYSTEM_CLOCK, RETRY_MS, deadline));
      if (signal?.aborted === true) throw abortError(signal, false);
      const message = 'No majority has agreed on a leader in time. Heal the partition, or recover the failed members.';
      throw new OperationError('NoLeader', 'notApplied', message);
    });
  }
}
