/**
 * Restores snapshots. A `restore` may be written for the JSON form of a date or a buffer, and misread the value itself.
 * Only its result shows that, and with any later value for the first time. So each restore of such values is compared.
 */
import { requireFinished, requireSync } from '../callbacks.ts';
import { encodeAll } from '../codec/codec.ts';
import { ExactDecoding, isExtendedFormat } from '../codec/exact-decoding.ts';
import { ExactEncoding } from '../codec/exact-encoding.ts';
import type { StateDecoding } from '../codec/json-decoding.ts';
import type { SnapshotContext } from '../state-machine.ts';
import { hasRoomForCopy, type Machine } from './checked-encoder.ts';
import { Comparison } from './comparison.ts';

export interface DecodedState<State> {
  readonly state: State;
  /** The state's bytes if they have a `BuiltInTag`, and otherwise null. */
  readonly chunks: readonly Uint8Array[] | null;
}

export function decodeForRestore<State>(
  startDecoding: (onBuiltIns: () => void) => StateDecoding<State>,
): StateDecoding<DecodedState<State>> {
  const chunks: Uint8Array[] = [];
  let isExtended: boolean | undefined;
  let hasBuiltIns = false;
  const decoding = startDecoding(() => (hasBuiltIns = true));
  return {
    write: (bytes) => {
      if (bytes.length > 0) isExtended ??= isExtendedFormat(bytes);
      if (isExtended === true) chunks.push(new Uint8Array(bytes));
      decoding.write(bytes);
    },
    end: () => ({ state: decoding.end(), chunks: hasBuiltIns ? chunks : null }),
  };
}

/** Gives `restore` the values themselves, unless it brings back more of them from their JSON forms. */
export function restoreMachine<State, Restored extends Machine<State>>(
  create: () => Restored,
  { state, chunks }: DecodedState<State>,
  context: SnapshotContext,
): Restored {
  const restore = (input: unknown): Restored => {
    const machine = create();
    requireFinished('restore', machine.restore(input as State));
    return machine;
  };
  if (chunks === null) return restore(state);
  const attempt = (input: unknown, original: unknown): { machine?: Restored; lossCount: number } => {
    try {
      const machine = restore(input);
      const comparison = new Comparison();
      Array.from(comparison.run(original, requireSync('snapshot', machine.snapshot(context))));
      return { machine, lossCount: comparison.differenceCount };
    } catch {
      return { lossCount: Number.POSITIVE_INFINITY };
    }
  };
  // `restore` may change its argument.
  const { machine, lossCount } = attempt(state, hasRoomForCopy(chunks) ? decode(chunks) : state);
  if (machine !== undefined && lossCount === 0) return machine;
  const original = decode(chunks);
  const fromJson = attempt(decode(encodeAll(new ExactEncoding(original, { modes: ['graph'] }))), original);
  // The machines of a factory may share their state, so the chosen `restore` must be the last.
  return fromJson.machine !== undefined && fromJson.lossCount < lossCount ? fromJson.machine : restore(original);
}

function decode(chunks: readonly Uint8Array[]): unknown {
  const decoding = new ExactDecoding();
  for (const chunk of chunks) decoding.write(chunk);
  return decoding.end();
}
