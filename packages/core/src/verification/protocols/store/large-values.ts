/**
 * Workload extensions that compact the store's revision history and write large values. Large values need their own
 * coverage, because a durable store keeps them in a separate tree.
 */
import { text, utf8 } from '../../../base/bytes.ts';
import { LARGE_VALUE_BYTES } from '../../../kv/large-values.ts';
import { done, type Workload } from '../../simulation/workloads/index.ts';
import type { StoreRequest } from './types.ts';
import { findValue, get, proposeStep, readStep } from './workloads/kv-requests.ts';

/**
 * One in N values is large. If large values were more common, a run would consist mostly of snapshot transfers.
 */
const LARGE_ONE_IN = 8;
const COMPACT_ONE_IN = 60;
/** Number of revisions that a compaction keeps, so that lagging watches can still catch up. */
const RETAINED_REVISIONS = 45;

/**
 * Makes some of the values in a request's puts and comparisons large. The values are numbers, and are padded with
 * spaces that JSON parsing ignores.
 */
export function withLargeValues<Part>(part: Part): Part {
  if (Array.isArray(part)) return part.map(withLargeValues) as Part;
  if (typeof part !== 'object' || part === null || part instanceof Uint8Array) return part;
  const fields = Object.entries(part).map(([name, field]) => {
    const isLarge = name === 'value' && field instanceof Uint8Array && Number(text(field)) % LARGE_ONE_IN === 1;
    return [name, isLarge ? utf8(text(field).padEnd(LARGE_VALUE_BYTES)) : withLargeValues(field)];
  });
  return Object.fromEntries(fields);
}

/**
 * Adds an operation that compacts the history. The compaction revision is the last modification revision of `key-0`
 * minus `RETAINED_REVISIONS`.
 */
export function withCompactions(workload: Workload<StoreRequest>): Workload<StoreRequest> {
  return {
    ...workload,
    unrecorded: new Set([...(workload.unrecorded ?? []), 'compact']),
    begin: (context) =>
      context.draw(COMPACT_ONE_IN) === 0 ? { f: 'compact', key: 'history', value: null } : workload.begin(context),
    next(operation, responses) {
      if (operation.f !== 'compact') return workload.next(operation, responses);
      if (responses.length === 0) return readStep(get('key-0'));
      const revision = findValue(responses[0], 'key-0').mod - RETAINED_REVISIONS;
      return responses.length === 1 && revision > 0 ? proposeStep({ type: 'compact', revision }) : done(null);
    },
  };
}
