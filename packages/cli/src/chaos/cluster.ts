/**
 * A cluster of real (not simulated) member processes. It lets a fault script inject faults and wait for conditions such
 * as convergence.
 */
import type { Fault, FaultType, ShutdownMode } from '@polder/core/simulation';
import { fetchStatus, isLeader, knowsLeader, type LinkFault, type MemberStatus } from '../cluster/member-http.ts';
import { Links } from './links.ts';
import { expectEventually, pollUntil } from './script.ts';

const UNSUPPORTED_FILE_FAULT = 'the files of real members differ from simulated ones';

/**
 * A simulator fault, or the Byzantine fault `lie`. `lie` makes the listed members equivocate, and makes all others
 * honest again.
 */
export type ClusterFault = Fault | { readonly type: 'lie'; readonly members: readonly number[] };

/** A fault that targets one member. */
export type MemberFault = Extract<
  Fault,
  { readonly type: 'crash' | 'restart' | 'pause' | 'resume' | 'clock' | `disk${string}` | 'wipe' | 'storeRot' }
>;

export interface ClusterMember {
  readonly id: number;
  readonly name: string;
  readonly url: string;
  /** Injects the fault. Returns null on success, or the reason why it cannot be injected. */
  apply(fault: MemberFault): Promise<string | null>;
  /** Replaces the faults on the member's links to its peers. */
  setLinks(faults: readonly LinkFault[]): Promise<void>;
  /** Resumes or restarts the member, if it is paused or down. */
  revive(): Promise<void> | void;
  /** Stops the member gracefully. If this method is missing, the member is killed instead. */
  stop?(): Promise<void>;
  /** Clears the member's disk and clock faults. */
  repair?(): void;
}

export class Cluster<Member extends ClusterMember = ClusterMember> {
  readonly members: Member[];
  readonly #links = new Links();
  readonly #slowdown: number;

  /** `slowdown` is the factor by which link delays are multiplied. */
  constructor(members: readonly Member[], slowdown = 1) {
    this.members = [...members];
    this.#slowdown = slowdown;
  }

  /** Injects the fault. Returns null on success, or the reason why it cannot be injected. */
  async apply(fault: ClusterFault): Promise<string | null> {
    const injector = this.#injectors[fault.type] as string | ((fault: ClusterFault) => Promise<string | null | void>);
    return typeof injector === 'string' ? injector : ((await injector(fault)) ?? null);
  }

  readonly #applyToMember = async (fault: MemberFault): Promise<string | null> => {
    const member = this.members.find(({ id }) => id === fault.member);
    return member === undefined ? `there is no member ${fault.member}` : member.apply(fault);
  };

  /**
   * Maps each fault type to the function that injects it, or to the reason why it is unsupported. `weather` sets
   * network conditions (loss and delay). `rot` and `storeRot` are bit rot.
   */
  readonly #injectors: {
    readonly [Type in FaultType | 'lie']:
      | string
      | ((fault: Extract<ClusterFault, { type: Type }>) => Promise<string | null | void>);
  } = {
    partition: ({ links }) => this.#changeLinks(() => this.#links.cut(links)),
    heal: ({ all }) =>
      this.#changeLinks(() => {
        this.#links.heal();
        if (all !== true) return;
        this.#links.resetConditions();
        for (const member of this.members) member.repair?.();
      }),
    weather: async ({ weather }) => {
      const isSupported = await this.#changeLinks(() => this.#links.setConditions(weather, this.#slowdown));
      return isSupported ? null : 'links can only lose or delay messages';
    },
    lie: ({ members }) => this.#changeLinks(() => this.#links.setByzantine(members)),
    restartAll: ({ how }) => this.#restartAll(how),
    terminate: 'SIGTERM cannot target a single real member; use `restartAll` with "how": "stop"',
    crashInCall: 'only a simulated program can be stopped at a chosen write; use `crash`',
    crashAtPoint: 'only a simulated program can be stopped at a chosen step; use `crash`',
    join: async () => this.join(),
    crash: this.#applyToMember,
    restart: this.#applyToMember,
    pause: this.#applyToMember,
    resume: this.#applyToMember,
    clock: this.#applyToMember,
    diskFull: this.#applyToMember,
    diskSlow: this.#applyToMember,
    diskError: this.#applyToMember,
    diskStall: this.#applyToMember,
    wipe: this.#applyToMember,
    storeRot: this.#applyToMember,
    rot: UNSUPPORTED_FILE_FAULT,
    misdirect: UNSUPPORTED_FILE_FAULT,
    truncate: UNSUPPORTED_FILE_FAULT,
    control: 'operator commands are only simulated',
  };

  /** Adds a new member. Returns null, or the reason why no member can be added. */
  protected join(): string | null {
    return 'these members were not started by this command';
  }

  /** Problems that prevent convergence but do not appear in any member's status. Subclasses override this. */
  protected get pendingProblems(): readonly string[] {
    return [];
  }

  /** Ends all faults. */
  async repair(): Promise<void> {
    await Promise.all(this.members.map(async (member) => member.revive()));
    await this.apply({ type: 'heal', all: true });
  }

  /** Returns each member's status, or null for a member that does not respond. */
  fetchStatuses(): Promise<(MemberStatus | null)[]> {
    return Promise.all(this.members.map(({ url }) => fetchStatus(url)));
  }

  /**
   * Waits until all members are serving and have applied the same entries. Returns null on success, or a description of
   * the problem on timeout.
   */
  async waitForConvergence(limitMs: number, signal?: AbortSignal): Promise<string | null> {
    let problems: string[] = [];
    const hasConverged = async (): Promise<boolean> => {
      const statuses = await this.fetchStatuses();
      const maxCommit = Math.max(...statuses.map((status) => status?.commit ?? 0));
      problems = this.members.flatMap(({ name }, i) => {
        const status = statuses[i] ?? null;
        if (status === null) return [`${name} does not answer`];
        if (!knowsLeader(status)) return [`${name} knows no leader`];
        return status.applied === maxCommit ? [] : [`${name} has applied ${status.applied} of ${maxCommit} entries`];
      });
      problems.push(...this.pendingProblems);
      return problems.length === 0;
    };
    return (await pollUntil(hasConverged, { limitMs, signal })) === null ? problems.join('; ') : null;
  }

  /** Waits until every member responds and knows the same leader in the same term. */
  waitForLeader(): Promise<{ readonly leader: Member; readonly term: number }> {
    let statuses: (MemberStatus | null)[] = [];
    const describeStates = (): string[] =>
      this.members.map(
        ({ name }, i) => `${name} ${statuses[i] ? `${statuses[i].role} term ${statuses[i].term}` : 'no answer'}`,
      );
    return expectEventually(
      async () => {
        statuses = await this.fetchStatuses();
        const term = statuses[0]?.term ?? 0;
        const [leader, secondLeader] = this.members.filter((_, i) => statuses[i] && isLeader(statuses[i]));
        const allAgree = statuses.every((status) => status !== null && knowsLeader(status) && status.term === term);
        return allAgree && leader !== undefined && secondLeader === undefined && { leader, term };
      },
      () => `the members do not agree on a leader: ${describeStates().join('; ')}`,
    );
  }

  async #restartAll(mode: ShutdownMode): Promise<void> {
    const stopMember = (member: Member): Promise<unknown> =>
      (mode === 'stop' ? member.stop?.() : undefined) ??
      member.apply({ type: 'crash', member: member.id, power: mode === 'power' });
    await Promise.all(this.members.map(stopMember));
    await Promise.all(this.members.map((member) => member.apply({ type: 'restart', member: member.id })));
  }

  async #changeLinks<Result>(change: () => Result): Promise<Result> {
    const result = change();
    await Promise.all(this.members.map((member) => member.setLinks(this.#links.rulesFor(member.id, this.members))));
    return result;
  }
}
