/** The Polder clusters that have members inside the programs of one machine. */
import type { Host, ReportAction } from '../runtime/host.ts';
import { ClusterObserver } from './cluster-observer.ts';

export class ProcessClusters {
  readonly #host: Host;
  readonly #observers = new Map<unknown, ClusterObserver>();

  constructor(host: Host) {
    this.#host = host;
  }

  /** Only the first cluster needs no title, unless the program has named it. */
  observe(identity: unknown, name?: string): ClusterObserver {
    const { size } = this.#observers;
    const isTaken = [...this.#observers.values()].some(({ title }) => title === name);
    const title = name !== undefined && !isTaken ? name : size === 0 ? null : `cluster ${size + 1}`;
    const observer = this.#observers.get(identity) ?? new ClusterObserver(this.#host, title);
    this.#observers.set(identity, observer);
    return observer;
  }

  findByMember(member: object): ClusterObserver | undefined {
    return [...this.#observers.values()].find((observer) => observer.members.has(member));
  }

  /** Returns a reporter that drops what the members do with their own files and sockets. */
  filter(report: ReportAction | null): ReportAction | null {
    if (report === null) return null;
    return (action) => {
      if (![...this.#observers.values()].some((observer) => observer.isHidden(action))) report(action);
    };
  }
}
