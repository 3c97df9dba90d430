import type { Latency } from '../world/latency.ts';
import { LOCAL_LATENCY, type NetworkConditions, NORMAL_NETWORK } from '../world/network.ts';
import {
  createFaultSource,
  type FaultContext,
  type FaultSource,
  type PlannedStep,
  pickRandom,
  type RandomInt,
} from './source.ts';

/** Fault sources that degrade the whole network for a while: loss, duplication, delay, corruption and low bandwidth. */
export const network = {
  /** A random mixture of everything below. */
  any: (): FaultSource => createNetworkFault('bad weather', 3, randomConditions),
  /** Up to 30 % of the frames are lost. */
  lossy: (): FaultSource => createNetworkFault('loss', 1, (_, randomInt) => ({ lossPerMillion: randomInt(300_000) })),
  /** Up to 30 % of the frames arrive twice. */
  duplicating: (): FaultSource =>
    createNetworkFault('duplication', 1, (_, randomInt) => ({ duplicatePerMillion: randomInt(300_000) })),
  /** Up to 10 % of the frames are corrupted. */
  corrupting: (): FaultSource =>
    createNetworkFault('damage', 1, (_, randomInt) => ({ corruptPerMillion: randomInt(100_000) })),
  /** Some frames arrive long after frames that were sent later. */
  reordering: (): FaultSource =>
    createNetworkFault('reordering', 1, (context, randomInt) => ({
      spikePerMillion: randomInt(200_000),
      spikeUs: randomInt(context.paceUs * 2),
    })),
  /** Latency rises. Its mean is at most about `paceUs / 2`, where `paceUs` is the protocol's typical timeout. */
  slow: (): FaultSource =>
    createNetworkFault('slow network', 1, (context, randomInt) => ({
      latency: { type: 'exponential', minUs: 100, meanUs: 1 + randomInt(context.paceUs / 2) },
    })),
  /** Each link carries only 20 to 220 kB per second. */
  narrow: (): FaultSource =>
    createNetworkFault('narrow network', 1, (_, randomInt) => ({ bytesPerSecond: 20_000 + randomInt(200_000) })),
};

/** A member restarts several times behind slow links, so it gets the replies to its earlier incarnations. */
export function crashLoop(): FaultSource {
  return createFaultSource('crash loop', 2, (context, randomInt) => {
    const member = pickRandom(context.ids, randomInt);
    const restarts = [0, 1, 2, 3].flatMap((count): PlannedStep[] => {
      const afterUs = count * context.paceUs + randomInt(context.paceUs);
      return [
        { afterUs, act: { type: 'crash', member, power: false } },
        { afterUs: afterUs + 1, act: { type: 'restart', member } },
      ];
    });
    return [...planSlowInboundLinks(context, member, randomInt), ...restarts];
  });
}

/** Frames reach one member late for a while. Its peers carry on, so the replies that it gets are outdated. */
export function planSlowInboundLinks(
  { ids, paceUs }: FaultContext,
  member: number,
  randomInt: RandomInt,
): PlannedStep[] {
  const minUs = 1 + randomInt(paceUs * 2);
  const slow: Latency = { type: 'uniform', minUs, maxUs: 2 * minUs };
  const placeOf = ids.map((id) => Number(id === member));
  const between = [
    [LOCAL_LATENCY, slow],
    [LOCAL_LATENCY, LOCAL_LATENCY],
  ];
  const weather: NetworkConditions = { ...NORMAL_NETWORK, latency: { type: 'links', placeOf, between } };
  return [
    { afterUs: 0, act: { type: 'weather', weather } },
    { afterUs: paceUs * 6, act: { type: 'weather', weather: NORMAL_NETWORK } },
  ];
}

/** Creates a source that degrades the network and later restores it. A `weather` fault sets the network conditions. */
function createNetworkFault(
  name: string,
  weight: number,
  pickConditions: (context: FaultContext, randomInt: RandomInt) => Partial<NetworkConditions>,
): FaultSource {
  return createFaultSource(name, weight, (context, randomInt) => [
    { afterUs: 0, act: { type: 'weather', weather: { ...NORMAL_NETWORK, ...pickConditions(context, randomInt) } } },
    { afterUs: context.paceUs + randomInt(context.paceUs * 8), act: { type: 'weather', weather: NORMAL_NETWORK } },
  ]);
}

function randomConditions(context: FaultContext, randomInt: RandomInt): Partial<NetworkConditions> {
  const randomOrZero = (bound: number): number => (randomInt(3) === 0 ? randomInt(bound) : 0);
  return {
    latency: randomLatency(context, randomInt),
    lossPerMillion: randomOrZero(200_000),
    duplicatePerMillion: randomOrZero(200_000),
    corruptPerMillion: randomOrZero(20_000),
    spikePerMillion: randomOrZero(100_000),
    spikeUs: randomInt(randomInt(3) === 0 ? context.paceUs * 20 : context.paceUs * 2),
    bytesPerSecond: randomInt(12) === 0 ? 50_000 + randomInt(500_000) : 0,
  };
}

/**
 * Returns a random latency distribution, or null to keep the normal latency. Latencies reach about `paceUs`, which is
 * long enough to cause split votes.
 */
function randomLatency(context: FaultContext, randomInt: RandomInt): Latency | null {
  switch (randomInt(4)) {
    case 0:
      return { type: 'pareto', minUs: 100, alphaThousandths: 1_200 + randomInt(2_000) };
    case 1:
      return { type: 'uniform', minUs: 100, maxUs: 600 + randomInt(context.paceUs) };
    case 2:
      return { type: 'exponential', minUs: 100, meanUs: 1 + randomInt(context.paceUs / 2) };
    default:
      return null;
  }
}
