import { assert } from '../../../base/assert.ts';
import type { Latency } from '../../simulation/world/latency.ts';
import { exponential, negativeLog, sampleUs } from '../../simulation/world/latency.ts';
import { type RandomStreams, STREAM_IDS } from '../../simulation/world/random-streams.ts';

const UINT32_RANGE = 0x100000000;
const LN_UINT32_RANGE = 22.18070977791825;

/**
 * A stream of random numbers for `Plan`, the simulation that predicts a deployment's latency and staleness. Clients and
 * faults use separate streams.
 */
export class PlanRandom {
  readonly #streams: RandomStreams;
  readonly #streamId: number;

  constructor(streams: RandomStreams, streamId: number) {
    this.#streams = streams;
    this.#streamId = streamId;
  }

  below(bound: number): number {
    return this.#streams.nextInt(STREAM_IDS.client, this.#streamId, bound);
  }

  isTrueWithProbability(perMillion: number): boolean {
    return perMillion > 0 && this.below(1_000_000) < perMillion;
  }

  /** Returns an exponentially distributed time of at least 1 µs. */
  intervalUs(meanUs: number): number {
    return 1 + Math.floor(negativeLog(this.below(UINT32_RANGE)) * meanUs);
  }

  latencyUs(latency: Latency): number {
    return sampleUs(latency, 1, 2, this.below(UINT32_RANGE));
  }
}

/** Chooses an index by weight. */
export class WeightedChoice {
  readonly #cumulativeWeights: number[] = [];

  constructor(weights: readonly number[]) {
    let sum = 0;
    for (const weight of weights) this.#cumulativeWeights.push((sum += weight));
    assert(sum > 0, 'the total weight is positive');
  }

  sample(random: PlanRandom): number {
    const cumulativeWeights = this.#cumulativeWeights;
    const randomWeight = (random.below(UINT32_RANGE) / UINT32_RANGE) * (cumulativeWeights.at(-1) as number);
    let [low, high] = [0, cumulativeWeights.length - 1];
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((cumulativeWeights[middle] as number) > randomWeight) high = middle;
      else low = middle + 1;
    }
    return low;
  }
}

/** Returns weights by Zipf's law: the i-th key has the weight i^-s, where s is `skewThousandths` / 1000. */
export function zipfWeights(count: number, skewThousandths: number): number[] {
  return Array.from({ length: count }, (_, i) => {
    const logarithm = LN_UINT32_RANGE - negativeLog(i);
    return 1 / exponential((logarithm * skewThousandths) / 1_000);
  });
}
