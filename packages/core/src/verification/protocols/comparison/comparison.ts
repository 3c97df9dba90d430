/** Compares protocols under the same workload and the same faults. */
import type { ComparedProtocol, TheoreticalCosts } from './contestant.ts';
import {
  type CommitCost,
  type Latencies,
  measureCommit,
  measureLatency,
  measureOutage,
  OUTAGE_FAULTS,
  type OutageFault,
} from './measure.ts';

export interface ProtocolMeasurements {
  readonly name: string;
  /** The default cluster size. All measurements use it, except the per-size message counts in `growth`. */
  readonly members: number;
  /** The cost of committing one write. */
  readonly commit: CommitCost;
  /** Write latencies when all members are in one data centre. */
  readonly lan: Latencies;
  /** Write latencies when the members are in different regions. */
  readonly regions: Latencies;
  /** For each fault, the longest time without any response. */
  readonly outagesUs: Readonly<Record<OutageFault, number>>;
  /** Messages per write, by cluster size. */
  readonly growth: readonly { readonly members: number; readonly messages: number }[];
  /** The theoretical values from the papers, or null. */
  readonly theory:
    | (Pick<TheoreticalCosts, 'delays' | 'tolerates'> & { readonly formula: string; readonly messages: number })
    | null;
}

/** Measures one protocol, and yields a label before each measurement so that the caller can show progress or stop. */
export function* measureProtocol(protocol: ComparedProtocol): Generator<string, ProtocolMeasurements> {
  const { name, sizes, theory } = protocol;
  const [memberCount = 3] = sizes;
  yield 'a write';
  const commit = measureCommit(protocol, memberCount);
  yield 'latencies in one data centre';
  const lan = measureLatency(protocol, memberCount, 'LAN');
  yield 'latencies across regions';
  const regions = measureLatency(protocol, memberCount, 'regions');
  const outages = new Map<OutageFault, number>();
  for (const fault of OUTAGE_FAULTS) {
    yield fault;
    outages.set(fault, measureOutage(protocol, memberCount, fault));
  }
  const messagesBySize = [{ members: memberCount, messages: commit.messages }];
  for (const size of sizes.slice(1)) {
    yield `${size} members`;
    messagesBySize.push({ members: size, messages: measureCommit(protocol, size).messages });
  }
  return {
    name,
    members: memberCount,
    commit,
    lan,
    regions,
    outagesUs: Object.fromEntries(outages) as Record<OutageFault, number>,
    growth: messagesBySize,
    theory:
      theory === undefined
        ? null
        : {
            delays: theory.delays,
            tolerates: theory.tolerates,
            formula: theory.messages.formula,
            messages: theory.messages.of(memberCount),
          },
  };
}
