/** A cluster whose member processes are started by `polder chaos`. New members can join it. */
import { setTimeout as sleep } from 'node:timers/promises';
import { canReadAllData, fetchStatus, knowsLeader } from '../cluster/member-http.ts';
import { CommandError, messageOf } from '../exit-code.ts';
import { sendMembershipRequest } from '../member/membership-call.ts';
import { findFreePorts } from '../up/free-ports.ts';
import { writeJoinerConfig, writeStartupConfig } from '../up/member-config.ts';
import { type ClusterPlan, HOST, planNewCluster } from '../up/plan.ts';
import { ChaosMember } from './chaos-member.ts';
import { Cluster, type ClusterFault } from './cluster.ts';
import { findDamageBlocker } from './damage.ts';
import { MAX_MEMBERS } from './fault-script.ts';
import { pollUntil } from './script.ts';

const POLL_MS = 100;
const SETTINGS = { breakable: true, logLevel: 'info', certificates: null, autoReplace: true };
const ADD_TIMEOUT_MS = 5_000;

export interface ClusterObserver {
  /** Called with each member that joins, before it starts. */
  onJoining(member: ChaosMember): void;
  onStarted(member: string): void;
  onElected(member: string, term: number): void;
  /** Called when a member exits without being killed. `expectedCause` is the fault that explains the exit, if any. */
  onStopped(member: string, logTail: string, expectedCause: string | null): void;
}

export class ChaosCluster extends Cluster<ChaosMember> {
  readonly #directory: string;
  readonly #plan: ClusterPlan;
  readonly #observer: ClusterObserver;
  /** Serializes the joins, so that one member joins at a time. */
  #joinQueue: Promise<void> = Promise.resolve();
  #joinerCount = 0;
  /** The reason why the pending join has not succeeded yet, or null. */
  #joinFailure: string | null = null;
  #isStopping = false;
  /** The member whose files were damaged. Reset to null once its repair is confirmed. */
  #damagedMember: ChaosMember | null = null;

  private constructor(directory: string, plan: ClusterPlan, slowdown: number, observer: ClusterObserver) {
    super([], slowdown);
    this.#directory = directory;
    this.#plan = plan;
    this.#observer = observer;
    for (const entry of plan.members) {
      writeStartupConfig(directory, plan, entry, SETTINGS);
      this.members.push(this.#newMember(entry, entry.name));
    }
  }

  /** Starts the members on free ports, with their data in this directory. Link delays are multiplied by `slowdown`. */
  static async start(
    directory: string,
    count: number,
    slowdown: number,
    observer: ClusterObserver,
  ): Promise<ChaosCluster> {
    const cluster = new ChaosCluster(directory, await planNewCluster(count, undefined), slowdown, observer);
    for (const member of cluster.members) member.start();
    return cluster;
  }

  #newMember(entry: ClusterPlan['members'][number], dataDirectoryName: string): ChaosMember {
    const { name } = entry;
    const observer = this.#observer;
    return new ChaosMember(this.#directory, entry, dataDirectoryName, {
      onStarted: () => observer.onStarted(name),
      onElected: (term) => observer.onElected(name, term),
      onExited: (logTail, expectedCause) => observer.onStopped(name, logTail, expectedCause),
    });
  }

  override async apply(fault: ClusterFault): Promise<string | null> {
    if (fault.type !== 'wipe' && fault.type !== 'storeRot') return super.apply(fault);
    const blocker = findDamageBlocker(fault.member, this.#plan.members.length, this.#damagedMember?.id ?? null);
    const skipReason = blocker ?? (await super.apply(fault));
    if (skipReason === null) this.#damagedMember = this.members.find(({ id }) => id === fault.member) ?? null;
    return skipReason;
  }

  /**
   * Waits until the damaged member, if any, is a voter again and can read all its data. Reading the data also exposes
   * latent bit rot. Returns null on success, or a description of the problem on timeout.
   */
  async waitForRepair(limitMs: number, signal: AbortSignal): Promise<string | null> {
    const damagedMember = this.#damagedMember;
    if (damagedMember === null) return null;
    const isRepaired = async (): Promise<boolean> => {
      const status = await fetchStatus(damagedMember.url);
      const isVoter = status?.members.some(({ id, isLearner }) => id === status.id && !isLearner) === true;
      return isVoter && !status.configuration.joint && knowsLeader(status) && canReadAllData(damagedMember.url);
    };
    if ((await pollUntil(isRepaired, { limitMs, signal })) === null)
      return `${damagedMember.name} has not repaired itself`;
    this.#damagedMember = null;
    return null;
  }

  protected override join(): string | null {
    if (this.#plan.members.length + this.#joinerCount === MAX_MEMBERS) return `there are ${MAX_MEMBERS} members`;
    this.#joinerCount++;
    this.#joinQueue = this.#joinQueue.then(() => this.#addMember());
    return null;
  }

  protected override get pendingProblems(): readonly string[] {
    return this.#joinFailure === null ? [] : [`a new member could not join: ${this.#joinFailure}`];
  }

  /**
   * Adds a member to the cluster's configuration, and then starts it. Retries until there is a leader to accept the
   * change.
   */
  async #addMember(): Promise<void> {
    const [clientPort = 0, peerPort = 0] = await findFreePorts(2);
    const request = { type: 'add', host: HOST, port: peerPort, keepsPlaceFor: 'voter' } as const;
    this.#joinFailure = 'no join request has completed yet';
    while (!this.#isStopping) {
      const members = this.members.map(({ name, url }) => ({ name, url, pid: null }));
      try {
        // The request is idempotent: if an earlier attempt succeeded after all, this returns the same ID.
        const id = await sendMembershipRequest({ local: null, members }, request, ADD_TIMEOUT_MS);
        const entry = { name: `m${id}`, id, peerHost: HOST, peerPort, clientHost: HOST, clientPort, pid: null };
        writeJoinerConfig(this.#directory, this.#plan, entry, SETTINGS);
        const member = this.#newMember(entry, `${entry.name}-${id}`);
        if (this.#isStopping) return;
        this.members.push(member);
        this.#joinFailure = null;
        this.#observer.onJoining(member);
        return member.start();
      } catch (error) {
        if (!(error instanceof CommandError)) throw error;
        this.#joinFailure = messageOf(error);
        await sleep(POLL_MS);
      }
    }
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    await this.#joinQueue;
    await Promise.all(this.members.map((member) => member.stop()));
  }
}
