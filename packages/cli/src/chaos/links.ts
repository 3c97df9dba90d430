/** What is wrong with the links of a cluster, as rules for each member. */
import type { NetworkConditions } from '@polder/core/simulation';
import type { LinkFault } from '../cluster/member-http.ts';

const MAX_DELAY_MS = 60_000;
/** As `polder corrupt` does. */
const LIE: LinkFault = { peer: '*', direction: 'out', mode: 'lie', lie: 'equivocate' };

/** Links as `[from, to]`. Members have numbers, and the nodes of `polder maelstrom` names. */
export type LinkList<End extends number | string> = readonly (readonly [End, End])[];

/** Returns every link between the two groups, in both directions. */
export function between<End extends number | string>(a: readonly End[], b: readonly End[]): LinkList<End> {
  return a.flatMap((left) => b.flatMap((right) => [[left, right] as const, [right, left] as const]));
}

export class Links {
  /** Links that are cut, as `from>to`. */
  readonly #cut = new Set<string>();
  #lossRate = 0;
  #delayMs = 0;
  #liars: readonly number[] = [];

  cut(links: LinkList<number | string>): void {
    for (const [from, to] of links) this.#cut.add(`${from}>${to}`);
  }

  heal(): void {
    this.#cut.clear();
  }

  isCut(from: number | string, to: number | string): boolean {
    return this.#cut.has(`${from}>${to}`);
  }

  setLiars(members: readonly number[]): void {
    this.#liars = members;
  }

  /** Ends losses, delays and lies. */
  calm(): void {
    [this.#lossRate, this.#delayMs, this.#liars] = [0, 0, []];
  }

  /**
   * Returns whether members can do this to their links: lose frames, or delay all of them by the average latency. They
   * cannot do both at once, so a delay is left out if frames are lost, too.
   */
  setWeather({ lossPerMillion, latency }: NetworkConditions, stretch: number): boolean {
    this.#lossRate = lossPerMillion / 1_000_000;
    this.#delayMs = Math.min(MAX_DELAY_MS, Math.round((averageUs(latency) * stretch) / 1_000));
    return this.#lossRate > 0 || this.#delayMs > 0;
  }

  /**
   * Returns all rules of a member. The receiver applies them. If a sender did, it might never hear that it may send again:
   * a member refuses new rules until it has reached the leader after its start.
   */
  rulesOf(member: number, members: readonly { readonly id: number; readonly name: string }[]): LinkFault[] {
    const peers = members.filter(({ id }) => id !== member);
    const rules = peers.map(({ id, name: peer }): LinkFault => {
      const fault = this.isCut(id, member) ? { mode: 'block' as const } : this.#badWeather();
      return { peer, direction: 'in', ...fault };
    });
    return this.#liars.includes(member) ? [...rules, LIE] : rules;
  }

  #badWeather(): Pick<LinkFault, 'mode' | 'dropRate' | 'delayMs'> {
    if (this.#lossRate > 0) return { mode: 'drop', dropRate: this.#lossRate };
    return this.#delayMs > 0 ? { mode: 'delay', delayMs: this.#delayMs } : { mode: 'clear' };
  }
}

/** 0 for distributions that only the simulator has. */
function averageUs(latency: NetworkConditions['latency']): number {
  if (latency?.type === 'uniform') return (latency.minUs + latency.maxUs) / 2;
  return latency?.type === 'exponential' ? latency.minUs + latency.meanUs : 0;
}
