/**
 * `polder tour`: a guided demonstration that injects faults into the members of `polder up` step by step, and then
 * checks the clients' history.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { formatHistory } from '@polder/core/checkers';
import { Clients } from '../chaos/clients.ts';
import { Cluster, type ClusterFault, type ClusterMember } from '../chaos/cluster.ts';
import { linksBetween } from '../chaos/links.ts';
import {
  DEFAULT_WAIT_MS,
  expectEventually,
  pollUntil,
  runScript,
  type Step,
  type StepOutcome,
} from '../chaos/script.ts';
import { checkHistory, hasEnoughSuccesses } from '../chaos/verdict.ts';
import { clientUrl } from '../cluster/cluster-file.ts';
import { formatStartCommand, type LocalCluster } from '../cluster/local-cluster.ts';
import { fetchStatus } from '../cluster/member-http.ts';
import { planBrokenLink } from '../commands/links.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import { polderCommand, shellQuote } from '../shell-command.ts';
import { formatMs, type Terminal } from '../terminal.ts';
import { ByzantineSteps } from './byzantine-steps.ts';
import { ExternalMember } from './external-member.ts';
import { type PartitionSide, RegisterSteps } from './register-steps.ts';

const MINORITY_TIMEOUT_MS = 3_000;
const RANGE_READ_TIMEOUT_MS = 6_000;
/** Time without faults between the steps, so that the history also has quiet periods. */
const PAUSE_BETWEEN_STEPS_MS = 4_000;

type Members = readonly [ClusterMember, ...ClusterMember[]];

export class Tour {
  readonly #localCluster: LocalCluster;
  readonly #cluster: Cluster;
  readonly #terminal: Terminal;
  readonly #runId = Date.now().toString(36);
  readonly #prefix = `tour/${this.#runId}/`;
  readonly #clients: Clients;
  readonly #registers = new RegisterSteps(`${this.#prefix}register`);
  #killedMember: ClusterMember | null = null;
  /** The two sides of the partition, or null before it exists. The leader is the first member of the minority. */
  #sides: { readonly minority: Members; readonly majority: Members } | null = null;
  #registerConvergence = Promise.resolve('');
  #stepCount = 0;
  #failedStepCount = 0;

  constructor(localCluster: LocalCluster, terminal: Terminal) {
    const { file } = localCluster;
    this.#localCluster = localCluster;
    this.#terminal = terminal;
    this.#cluster = new Cluster(
      file.members.map((entry) => new ExternalMember(entry, clientUrl(file, entry), localCluster)),
    );
    this.#clients = new Clients(this.#cluster.members, this.#prefix);
  }

  /** Returns whether every step passed and the history is linearizable. */
  async run(): Promise<boolean> {
    if (!this.#localCluster.file.breakable) {
      const command = formatStartCommand(this.#localCluster, true);
      const text = `The tour needs a cluster that allows fault injection. Start one with: ${command}`;
      throw new CommandError(ExitCode.failure, text);
    }
    if (this.#cluster.members.length < 3)
      throw new CommandError(ExitCode.failure, 'The tour needs at least 3 members.');
    const startedMs = performance.now();
    // An interrupted tour may have left faults behind.
    await this.#cluster.repair();
    await this.#runSteps(this.#cluster, this.#script);
    const byzantine = new ByzantineSteps();
    await this.#runSteps(byzantine.cluster, byzantine.steps);
    await byzantine.close();
    // A busy machine needs longer to complete enough operations.
    await pollUntil(() => hasEnoughSuccesses(this.#clients.history));
    await this.#clients.pause();
    await this.#runSteps(this.#cluster, [
      { description: 'every acknowledged write is there', verify: () => this.#expectNoLostWrites() },
    ]);
    const passed = this.#checkAndReport();
    const seconds = ((performance.now() - startedMs) / 1000).toFixed(0);
    const outcome = passed ? this.#terminal.style('green', 'PASSED') : this.#terminal.style('red', 'FAILED');
    this.#terminal.progress(`tour ${outcome} in ${seconds} s: it killed processes, which does not test power loss`);
    return passed;
  }

  readonly #script: readonly Step<ClusterFault>[] = [
    { description: 'elect a leader', verify: () => this.#expectLeaderKnown() },
    { description: 'write a key at every member, read it at the others', verify: () => this.#expectWritesVisible() },
    {
      description: 'kill -9 the leader (process death)',
      delayMs: PAUSE_BETWEEN_STEPS_MS,
      getFaults: () => this.#killLeader(),
      verify: (killedAtMs) => this.#expectFailover(killedAtMs),
    },
    {
      description: 'start it again on the same data',
      delayMs: PAUSE_BETWEEN_STEPS_MS,
      getFaults: () => [{ type: 'restart', member: this.#victim.id }],
      verify: () => this.#cluster.waitForLeader().then(() => `${this.#victim.name} is back as a follower`),
    },
    { description: 'break the link between the leader and one follower', verify: () => this.#expectBrokenLinkMasked() },
    {
      description: 'cut off a minority that holds the leader',
      getFaults: () => this.#isolateLeader(),
      verify: (partitionedAtMs) => this.#expectOnlyMajorityCanWrite(partitionedAtMs),
    },
    { description: 'write one register at each level on both sides', verify: () => this.#expectConsistencyLevels() },
    {
      description: 'heal the network: the members converge',
      delayMs: PAUSE_BETWEEN_STEPS_MS / 2,
      getFaults: () => [{ type: 'heal' }],
      verify: (healedAtMs) => this.#expectConvergence(healedAtMs),
    },
    {
      description: 'the register converges',
      verify: () => this.#registerConvergence.finally(() => this.#clients.start()),
    },
    {
      description: 'kill -9 every member (process death), start all',
      delayMs: PAUSE_BETWEEN_STEPS_MS,
      getFaults: () => this.#killAllAndStart(),
      verify: async (startedMs) => {
        const { memberName } = await this.#clients.writeUntilAcknowledged(this.#cluster.members);
        return `all were down; ${memberName} acknowledged the next write ${formatElapsed(startedMs)} after the start`;
      },
    },
  ];

  async #runSteps(cluster: Cluster, steps: readonly Step<ClusterFault>[]): Promise<void> {
    const apply = async (fault: ClusterFault): Promise<void> => {
      const skipReason = await cluster.apply(fault);
      if (skipReason !== null) throw new Error(skipReason);
    };
    await runScript(steps, { apply, onStep: (description, outcome) => this.#printStep(description, outcome) });
  }

  /** Prints a step's summary line, followed by its table, if any. */
  #printStep(description: string, { isOk, text, elapsedMs }: StepOutcome): void {
    if (!isOk) this.#failedStepCount++;
    const label = isOk ? this.#terminal.style('green', 'ok  ') : this.#terminal.style('red', 'FAIL');
    const duration = this.#terminal.style('dim', `(${formatMs(elapsedMs)})`);
    const [summary = '', ...table] = text.split('\n');
    this.#terminal.progress(`${label} ${++this.#stepCount}. ${description}: ${summary} ${duration}`);
    for (const row of table) this.#terminal.progress(`        ${row}`);
  }

  #checkAndReport(): boolean {
    const { history } = this.#clients;
    const path = join(this.#localCluster.directory, `tour-${this.#runId}.jsonl`);
    writeFileSync(path, formatHistory([...history]));
    const { passed, lines } = checkHistory(history);
    for (const line of lines) this.#terminal.progress(`     ${line}`);
    this.#terminal.progress(
      `     the history: ${path} (check it again with: ${polderCommand()} check ${shellQuote(path)})`,
    );
    return passed && this.#failedStepCount === 0;
  }

  // ── what the steps do and expect ────────────────────────────────────────────────────────────────────────────

  async #expectLeaderKnown(): Promise<string> {
    const { leader, term } = await this.#cluster.waitForLeader();
    return `${leader.name} leads term ${term}, and all ${this.#cluster.members.length} members know it`;
  }

  async #expectWritesVisible(): Promise<string> {
    this.#clients.start();
    const { members } = this.#cluster;
    for (const [index, member] of members.entries()) {
      const reader = members[(index + 1) % members.length] as ClusterMember;
      const { key, value } = await this.#clients.writeUntilAcknowledged([member]);
      const actual = await this.#clients.readWithRetries(reader, key);
      if (actual !== value) throw new Error(`${reader.name} read ${actual} after ${value} was acknowledged`);
    }
    return `${members.length} writes acknowledged, each read back elsewhere`;
  }

  async #killLeader(): Promise<ClusterFault[]> {
    this.#killedMember = (await this.#cluster.waitForLeader()).leader;
    return [{ type: 'crash', member: this.#killedMember.id, power: false }];
  }

  get #victim(): ClusterMember {
    if (this.#killedMember === null) throw new Error('no member was killed');
    return this.#killedMember;
  }

  async #expectFailover(killedAtMs: number): Promise<string> {
    const { memberName } = await this.#clients.writeUntilAcknowledged(
      this.#cluster.members.filter((each) => each !== this.#victim),
    );
    return `${this.#victim.name} is dead; ${memberName} acknowledged the next write after ${formatElapsed(killedAtMs)}`;
  }

  async #expectBrokenLinkMasked(): Promise<string> {
    const { leader } = await this.#cluster.waitForLeader();
    const follower = this.#cluster.members.find((member) => member !== leader) as ClusterMember;
    const plan = planBrokenLink(leader.name, follower.name);
    const findRelays = async () =>
      (await fetchStatus(follower.url))?.peersRelayed?.find(({ name }) => name === leader.name)?.relays ?? false;
    try {
      await Promise.all([leader, follower].map((member) => member.setLinks(plan.get(member.name) ?? [])));
      const brokenAtMs = performance.now();
      await this.#clients.writeUntilAcknowledged([follower]);
      const outageDuration = formatElapsed(brokenAtMs);
      const relays = await expectEventually(findRelays, () => `${follower.name} has no tunnel to ${leader.name}`);
      return `${follower.name} reaches ${leader.name} through ${relays.join(' and ')}, and acknowledged a write after ${outageDuration}`;
    } finally {
      await Promise.all([leader, follower].map((member) => member.setLinks([])));
    }
  }

  async #isolateLeader(): Promise<ClusterFault[]> {
    const { leader } = await this.#cluster.waitForLeader();
    await this.#registers.writeInitialValue(leader.url);
    const others = this.#cluster.members.filter((member) => member !== leader);
    const minority: Members = [leader, ...others.splice(0, Math.floor(others.length / 2) - 1)];
    this.#sides = { minority, majority: others as unknown as Members };
    const links = linksBetween(
      minority.map(({ id }) => id),
      others.map(({ id }) => id),
    );
    return [{ type: 'partition', shape: 'split', links }];
  }

  get #partition(): { readonly minority: Members; readonly majority: Members } {
    if (this.#sides === null) throw new Error('the network was not cut');
    return this.#sides;
  }

  async #expectOnlyMajorityCanWrite(partitionedAtMs: number): Promise<string> {
    const { minority, majority } = this.#partition;
    const minorityWrite = this.#clients.write(minority[0], MINORITY_TIMEOUT_MS);
    const { memberName } = await this.#clients.writeUntilAcknowledged(majority);
    const outageDuration = formatElapsed(partitionedAtMs);
    if ((await minorityWrite) !== null) throw new Error(`${minority[0].name} acknowledged a write without a majority`);
    const minorityLabel = minority.map(({ name }) => name).join('+');
    return `${minorityLabel} acknowledged no write; ${memberName} of the majority acknowledged one after ${outageDuration}`;
  }

  async #expectConsistencyLevels(): Promise<string> {
    const { minority, majority } = this.#partition;
    const table = await this.#registers.testDuringPartition(toSide(minority), toSide(majority));
    return `strong needs a majority, weaker levels stay available; the caller chooses\n${table}`;
  }

  /** Waits until all members agree on the commit index, the revision, and the keys that this tour wrote. */
  async #expectConvergence(healedAtMs: number): Promise<string> {
    const { members } = this.#cluster;
    this.#registerConvergence = this.#registers.waitForConvergence(
      members.map(({ url }) => url),
      healedAtMs,
    );
    // Suppresses an unhandled rejection. The next step awaits this promise and reports a failure.
    this.#registerConvergence.catch(() => undefined);
    await this.#clients.pause();
    const problem = await this.#cluster.waitForConvergence(DEFAULT_WAIT_MS);
    if (problem !== null) throw new Error(`not converged after ${DEFAULT_WAIT_MS / 1000} s: ${problem}`);
    const describeCommonState = async (): Promise<string | false> => {
      const [first, ...otherStatuses] = await this.#cluster.fetchStatuses();
      if (!first || otherStatuses.some((each) => each?.commit !== first.commit || each.revision !== first.revision))
        return false;
      const [firstContents = [], ...otherContents] = await Promise.all(
        members.map((member) => this.#readContents(member)),
      );
      if (otherContents.some((each) => each.join('\n') !== firstContents.join('\n'))) return false;
      return `commit ${first.commit}, revision ${first.revision} and the same ${firstContents.length} keys`;
    };
    const state = await expectEventually(describeCommonState, () => 'the members differ in their revisions or keys');
    return `after ${formatElapsed(healedAtMs)} all have ${state}`;
  }

  /** Reads the keys that this tour wrote from the member's local state, and returns one line per key. */
  #readContents(member: ClusterMember): Promise<string[]> {
    const key = new TextEncoder().encode(this.#prefix);
    const rangeEnd = new TextEncoder().encode(`${this.#prefix.slice(0, -1)}0`); // '0' follows '/'
    return this.#clients.withClient(member, async (_, connection) => {
      const request = { key, rangeEnd, serializable: true };
      const { kvs } = await connection.call('read', 'range', request, { timeout: RANGE_READ_TIMEOUT_MS });
      return kvs.map((kv) => [kv.key.join(), kv.value.join(), kv.createRevision, kv.modRevision, kv.version].join(' '));
    });
  }

  async #killAllAndStart(): Promise<ClusterFault[]> {
    const { members } = this.#cluster;
    await Promise.all(members.map(({ id }) => this.#cluster.apply({ type: 'crash', member: id, power: false })));
    if ((await this.#cluster.fetchStatuses()).some((status) => status !== null))
      throw new Error('a member still answers');
    return members.map(({ id }) => ({ type: 'restart', member: id }));
  }

  async #expectNoLostWrites(): Promise<string> {
    const lost = await this.#clients.findLostWrites();
    if (lost.length > 0) throw new Error(`${lost.length} acknowledged writes are lost, such as ${lost[0]}`);
    const { acknowledgedValues, keys } = this.#clients;
    return `${acknowledgedValues.size} write-once keys have their values; all ${keys.size} keys read`;
  }
}

function toSide(members: Members): PartitionSide {
  return { name: members[0].name, url: members[0].url, size: members.length };
}

function formatElapsed(sinceMs: number): string {
  return formatMs(performance.now() - sinceMs);
}
