/** A member that the tour has not started as a process: one of `polder up`, or one in this process. */
import type { ClusterMember, MemberFault } from '../chaos/cluster.ts';
import { pollUntil } from '../chaos/script.ts';
import { sendControlRequest } from '../cluster/control.ts';
import type { LocalCluster } from '../cluster/local-cluster.ts';
import { fetchStatus, type LinkFault, postLinks } from '../cluster/member-http.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import { polderCommand } from '../shell-word.ts';

export class GivenMember implements ClusterMember {
  readonly id: number;
  readonly name: string;
  readonly url: string;
  readonly #local: LocalCluster | null;

  /** `local` controls the member's process. Without it, only the member's links can be broken. */
  constructor({ id, name }: Pick<ClusterMember, 'id' | 'name'>, url: string, local: LocalCluster | null) {
    this.id = id;
    this.name = name;
    this.url = url;
    this.#local = local;
  }

  async apply(fault: MemberFault): Promise<string | null> {
    const isKill = fault.type === 'crash' && !fault.power;
    if (this.#local === null || !(isKill || fault.type === 'restart')) return `it needs a member of "polder chaos"`;
    await sendControlRequest(this.#local, isKill ? 'fail' : 'recover', this.name);
    return null;
  }

  /** Also ends the faults that other commands have left. A member that is down has none after its start. */
  async setLinks(rules: readonly LinkFault[]): Promise<void> {
    const faults = rules.filter(({ mode }) => mode !== 'clear');
    try {
      await postLinks(this, [{ peer: '*', direction: 'both', mode: 'clear' }, ...faults], this.#local);
    } catch (error) {
      if (faults.length > 0 || (await this.#answers())) throw error;
    }
  }

  async revive(): Promise<void> {
    if (this.#local === null || (await this.#answers())) return;
    // The member is either paused or dead. The command for the other state is refused without harm.
    await sendControlRequest(this.#local, 'resume', this.name).catch(() => undefined);
    await sendControlRequest(this.#local, 'recover', this.name).catch(() => undefined);
    if ((await pollUntil(() => this.#answers())) !== null) return;
    throw new CommandError(ExitCode.noCluster, `Not all members answer. Check: ${polderCommand()} status`);
  }

  async #answers(): Promise<boolean> {
    return (await fetchStatus(this.url)) !== null;
  }
}
