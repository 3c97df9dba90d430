import { BOOLEAN, POSITIVE } from '../../../../base/argument-checks.ts';
import type { WorkloadContext } from '../../../simulation/workloads/workload.ts';

export const KEY_FIELDS = { keys: POSITIVE, hot: BOOLEAN };

/** Which keys clients use. */
export interface KeyOptions {
  /** Number of keys. Default: 3, so that clients often contend for the same key. */
  readonly keys?: number;
  /** Whether half of the operations use the same key. */
  readonly hot?: boolean;
}

export function chooseKey(options: KeyOptions, { draw }: WorkloadContext): string {
  const { keys = 3, hot = false } = options;
  return `key-${hot && draw(2) === 0 ? 0 : draw(keys)}`;
}
