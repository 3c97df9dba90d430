/**
 * A member whose process `polder tour` does not manage. The member was either started by `polder up` or is embedded in
 * this process.
 */
import type { ClusterMember, MemberFault } from '../chaos/cluster.ts';
import { pollUntil } from '../chaos/script.ts';
import { sendControlRequest } from '../cluster/control.ts';
import type { LocalCluster } from '../cluster/local-cluster.ts';
import { fetchStatus, type LinkFault, postLinkFaults } from '../cluster/member-http.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import { polderCommand } from '../shell-command.ts';

export class ExternalMember implements ClusterMember {
  readonly id: number;
  readonly name: string;
  readonly url: string;
  readonly #localCluster: LocalCluster | null;

  /** `local` controls the member's process. Without it, only network faults can be injected. */
  constructor({ id, name }: Pick<ClusterMember, 'id' | 'name'>, url: string, local: LocalCluster | null) {
    this.id = id;
    this.name = name;
    this.url = url;
    this.#localCluster = local;
  }

  async apply(fault: MemberFault): Promise<string | null> {
    const isKill = fault.type === 'crash' && !fault.power;
    if (this.#localCluster === null || !(isKill || fault.type === 'restart'))
      return `this fault requires a member started by "polder chaos"`;
    await sendControlRequest(this.#localCluster, isKill ? 'fail' : 'recover', this.name);
    return null;
  }

  /**
   * Replaces all of the member's link faults, including any left by other commands. A member that is down needs no
   * clearing, because it restarts with no faults.
   */
  async setLinks(rules: readonly LinkFault[]): Promise<void> {
    const faults = rules.filter(({ mode }) => mode !== 'clear');
    try {
      await postLinkFaults(this, [{ peer: '*', direction: 'both', mode: 'clear' }, ...faults], this.#localCluster);
    } catch (error) {
      if (faults.length > 0 || (await this.#isReachable())) throw error;
    }
  }

  async revive(): Promise<void> {
    if (this.#localCluster === null || (await this.#isReachable())) return;
    // The member is either paused or dead, so send both commands. The one that does not apply is rejected harmlessly.
    await sendControlRequest(this.#localCluster, 'resume', this.name).catch(() => undefined);
    await sendControlRequest(this.#localCluster, 'recover', this.name).catch(() => undefined);
    if ((await pollUntil(() => this.#isReachable())) !== null) return;
    throw new CommandError(ExitCode.noCluster, `Not all members answer. Check: ${polderCommand()} status`);
  }

  async #isReachable(): Promise<boolean> {
    return (await fetchStatus(this.url)) !== null;
  }
}
