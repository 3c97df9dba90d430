/**
 * The tour's steps about Byzantine members. They use their own cluster: four PBFT members in this process, on real
 * connections.
 */
import { generateKeyPairSync } from 'node:crypto';
import { checkLinearizable } from '@polder/core/checkers';
import type { Member } from '@polder/server';
import { Clients } from '../chaos/clients.ts';
import { Cluster, type ClusterFault, type ClusterMember } from '../chaos/cluster.ts';
import { expectEventually, type Step } from '../chaos/script.ts';
import { clientUrl } from '../cluster/cluster-file.ts';
import { fetchStatus, knowsLeader } from '../cluster/member-http.ts';
import { formatMs } from '../terminal.ts';
import { planNewCluster } from '../up/plan.ts';
import { ExternalMember } from './external-member.ts';

/** The smallest cluster that tolerates one Byzantine member. */
const MEMBER_COUNT = 4;
/** Number of writes by each honest member. */
const WRITES_PER_MEMBER = 4;
const TIMEOUT_MS = 5_000;

/** The first step starts the members. Call `close` after the last step. */
export class ByzantineSteps {
  readonly cluster = new Cluster<ClusterMember>([]);
  readonly steps: readonly Step<ClusterFault>[] = [
    {
      description: 'PBFT: one of four members is Byzantine',
      getFaults: async () => {
        await this.#start();
        await this.#clients.writeUntilAcknowledged(this.cluster.members.slice(0, 1), TIMEOUT_MS);
        return this.#makeByzantine(await this.#findPrimary());
      },
      verify: (faultInjectedAtMs) => this.#expectLinearizable(faultInjectedAtMs),
    },
    {
      description: 'two of four are Byzantine, one too many',
      getFaults: () => this.#makeTwoByzantine(),
      verify: () => this.#expectViolation(),
    },
  ];
  readonly #clients = new Clients(this.cluster.members, '');
  #runningMembers: readonly Member[] = [];
  /** The Byzantine members. The first one was the primary when it became Byzantine. */
  #byzantineMembers: readonly ClusterMember[] = [];

  async close(): Promise<void> {
    await Promise.all(this.#runningMembers.map((member) => member.close({ graceful: false })));
  }

  async #start(): Promise<void> {
    // Import the server lazily, so that commands other than the tour do not load it.
    const { startMember } = await import('@polder/server');
    const { cluster, members } = await planNewCluster(MEMBER_COUNT, undefined);
    const keyPairs = members.map(() => generateKeyPairSync('ed25519'));
    const publicKeys = Object.fromEntries(
      members.map(({ name }, i) => [name, keyPairs[i]?.publicKey.export({ format: 'pem', type: 'spki' }) as string]),
    );
    const addresses = members.map(({ pid: _pid, ...address }) => address);
    this.#runningMembers = await Promise.all(
      members.map(({ name }, i) => {
        const privateKey = keyPairs[i]?.privateKey.export({ format: 'pem', type: 'pkcs8' }) as string;
        const signing = { privateKey, publicKeys };
        return startMember({
          dataDirectory: null,
          cluster,
          name,
          members: addresses,
          consensus: 'pbft',
          signing,
          breakable: true,
        });
      }),
    );
    this.cluster.members.push(...members.map((entry) => new ExternalMember(entry, clientUrl({}, entry), null)));
  }

  async #expectLinearizable(faultInjectedAtMs: number): Promise<string> {
    const honest = this.#listHonest();
    await Promise.all(
      honest.map(async (writer, i) => {
        for (let count = 0; count < WRITES_PER_MEMBER; count++) {
          const { key } = await this.#clients.writeUntilAcknowledged([writer], TIMEOUT_MS);
          await this.#clients.readWithRetries(honest[(i + 1) % honest.length] as ClusterMember, key);
        }
      }),
    );
    const newPrimary = await this.#findPrimary();
    const duration = formatMs(performance.now() - faultInjectedAtMs);
    const { history } = this.#clients;
    const { result, violation } = checkLinearizable(history);
    if (result !== 'valid') throw new Error(violation?.sentence ?? 'the linearizability check was inconclusive');
    const { length } = history.filter(({ type }) => type === 'ok');
    return `${formatNames(this.#byzantineMembers)}, the primary, sends conflicting messages; then ${newPrimary.name} leads, and after ${duration} ${formatNames(honest)} have done ${length} writes and reads, which are linearizable`;
  }

  /**
   * Makes two members Byzantine: the primary, and a member whose ID has the opposite parity. That leaves one honest
   * member with an even ID and one with an odd ID. They receive conflicting messages, because a Byzantine member sends
   * one version to even IDs and another to odd IDs.
   */
  async #makeTwoByzantine(): Promise<ClusterFault[]> {
    const primary = await this.#findPrimary();
    const accomplice = this.cluster.members.find((member) => !hasSameIdParity(member, primary));
    return this.#makeByzantine(primary, accomplice as ClusterMember);
  }

  /** Retries until the clients' history violates linearizability, and returns the checker's explanation. */
  #expectViolation(): Promise<string> {
    const attempt = async (): Promise<string | null> => {
      // The primary may have changed since the last attempt.
      for (const fault of await this.#makeTwoByzantine()) await this.cluster.apply(fault);
      const [primary] = this.#byzantineMembers as [ClusterMember];
      const [writer, reader] = [true, false].map((isSame) =>
        this.#listHonest().find((member) => hasSameIdParity(member, primary) === isSame),
      ) as [ClusterMember, ClusterMember];
      const acknowledgedWrite = await this.#clients.write(writer, TIMEOUT_MS);
      if (acknowledgedWrite !== null)
        await this.#clients.withClient(reader, (client, connection) =>
          client.read(connection, acknowledgedWrite.key, TIMEOUT_MS),
        );
      const { violation } = checkLinearizable(this.#clients.history);
      if (violation === undefined) return null;
      return `${formatNames(this.#byzantineMembers)} equivocate, and the history is no longer linearizable. The checker: "${violation.sentence}"`;
    };
    return expectEventually(attempt, () => 'the Byzantine members have not caused a violation');
  }

  /** Returns the fault (of type `lie`) that makes exactly these members Byzantine, or [] if they already are. */
  #makeByzantine(...byzantine: readonly ClusterMember[]): ClusterFault[] {
    const hasChanged =
      byzantine.length !== this.#byzantineMembers.length ||
      byzantine.some((member) => !this.#byzantineMembers.includes(member));
    this.#byzantineMembers = byzantine;
    return hasChanged ? [{ type: 'lie', members: byzantine.map(({ id }) => id) }] : [];
  }

  #listHonest(): ClusterMember[] {
    return this.cluster.members.filter((member) => !this.#byzantineMembers.includes(member));
  }

  /**
   * Returns the primary according to an honest member. This may take retries: if a member starts a view change on its
   * own, it has no primary until the others follow.
   */
  #findPrimary(): Promise<ClusterMember> {
    const findPrimary = async (): Promise<ClusterMember | null> => {
      const statuses = await Promise.all(this.#listHonest().map(({ url }) => fetchStatus(url)));
      const leader = statuses.find((status) => status !== null && knowsLeader(status))?.leader;
      return this.cluster.members.find(({ name }) => name === leader) ?? null;
    };
    return expectEventually(findPrimary, () => 'no honest member knows a primary');
  }
}

function hasSameIdParity(first: ClusterMember, second: ClusterMember): boolean {
  return first.id % 2 === second.id % 2;
}

function formatNames(members: readonly ClusterMember[]): string {
  return members
    .map(({ name }) => name)
    .join(', ')
    .replace(/, (?=[^,]*$)/, ' and ');
}
