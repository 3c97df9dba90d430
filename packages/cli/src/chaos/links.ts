/** The network faults of a cluster, translated into link rules for each member. */
import type { NetworkConditions } from '@polder/core/simulation';
import type { LinkFault } from '../cluster/member-http.ts';

const MAX_DELAY_MS = 60_000;
/** The rule that makes a member send conflicting messages to its peers. `polder corrupt` sets the same rule. */
const EQUIVOCATE: LinkFault = { peer: '*', direction: 'out', mode: 'lie', lie: 'equivocate' };

/** Directed links as `[from, to]`. An endpoint is a member ID, or a node name in `polder maelstrom`. */
export type LinkList<Endpoint extends number | string> = readonly (readonly [Endpoint, Endpoint])[];

/** Returns every link between the two groups, in both directions. */
export function linksBetween<Endpoint extends number | string>(
  a: readonly Endpoint[],
  b: readonly Endpoint[],
): LinkList<Endpoint> {
  return a.flatMap((left) => b.flatMap((right) => [[left, right] as const, [right, left] as const]));
}

export class Links {
  /** Links that are cut, as `from>to`. */
  readonly #cutLinks = new Set<string>();
  #lossRate = 0;
  #delayMs = 0;
  #byzantineIds: readonly number[] = [];

  cut(links: LinkList<number | string>): void {
    for (const [from, to] of links) this.#cutLinks.add(`${from}>${to}`);
  }

  heal(): void {
    this.#cutLinks.clear();
  }

  isCut(from: number | string, to: number | string): boolean {
    return this.#cutLinks.has(`${from}>${to}`);
  }

  setByzantine(members: readonly number[]): void {
    this.#byzantineIds = members;
  }

  /** Ends packet loss, delays and Byzantine faults. */
  resetConditions(): void {
    [this.#lossRate, this.#delayMs, this.#byzantineIds] = [0, 0, []];
  }

  /**
   * Approximates the simulator's network conditions. A real link can either drop frames or delay them by the mean
   * latency, but not both, so loss takes precedence. Returns whether any loss or delay is in effect.
   */
  setConditions({ lossPerMillion, latency }: NetworkConditions, slowdown: number): boolean {
    this.#lossRate = lossPerMillion / 1_000_000;
    this.#delayMs = Math.min(MAX_DELAY_MS, Math.round((meanLatencyUs(latency) * slowdown) / 1_000));
    return this.#lossRate > 0 || this.#delayMs > 0;
  }

  /**
   * Returns all link rules of a member. Rules apply to incoming traffic only. An outbound block might never be lifted:
   * a newly started member accepts rule changes only after it has reached the leader.
   */
  rulesFor(member: number, members: readonly { readonly id: number; readonly name: string }[]): LinkFault[] {
    const peers = members.filter(({ id }) => id !== member);
    const rules = peers.map(({ id, name: peer }): LinkFault => {
      const fault = this.isCut(id, member) ? { mode: 'block' as const } : this.#lossOrDelayRule();
      return { peer, direction: 'in', ...fault };
    });
    return this.#byzantineIds.includes(member) ? [...rules, EQUIVOCATE] : rules;
  }

  #lossOrDelayRule(): Pick<LinkFault, 'mode' | 'dropRate' | 'delayMs'> {
    if (this.#lossRate > 0) return { mode: 'drop', dropRate: this.#lossRate };
    return this.#delayMs > 0 ? { mode: 'delay', delayMs: this.#delayMs } : { mode: 'clear' };
  }
}

/** Returns the mean latency, or 0 for distributions that only the simulator supports. */
function meanLatencyUs(latency: NetworkConditions['latency']): number {
  if (latency?.type === 'uniform') return (latency.minUs + latency.maxUs) / 2;
  return latency?.type === 'exponential' ? latency.minUs + latency.meanUs : 0;
}
