import { draw, scaled } from '../../base/random.ts';
import { type Kind, type Naive } from './brute-force.test-support.ts';
import type { HistoryEvent } from './index.ts';

export type Pick = (bound: number) => number;

export function createPicker(seed: number): Pick {
  let n = 0;
  return (bound) => scaled(draw(seed, 1, 0, n++), bound);
}

interface InFlightOperation {
  readonly process: number;
  readonly kind: Kind;
  state: 'asked' | 'happened' | 'refused';
  answer: unknown;
}

/** Average number of attempts at a currently impossible operation, such as a release, before the client gives up. */
const MEAN_ATTEMPTS = 12;

/**
 * Functions that get unique arguments, so that results reveal their order. With few distinct values, hardly any order
 * could be ruled out.
 */
const ORDERED: readonly string[] = ['enqueue', 'append'];

/**
 * Generates a history that is linearizable by construction. Some operations time out and take effect later or never. A
 * currently impossible one, such as a cas that expects another value, fails.
 */
export function generateHistory(
  naive: Naive,
  kinds: readonly Kind[],
  pick: Pick,
  operations: number,
  clients: number,
): HistoryEvent[] {
  const events: HistoryEvent[] = [];
  const running: InFlightOperation[] = [];
  const lost: InFlightOperation[] = [];
  let state = naive.initial;
  let invokedCount = 0;
  const emit = ({ process, kind }: InFlightOperation, type: HistoryEvent['type'], value: unknown): void => {
    events.push({ index: events.length, process, type, f: kind.f, key: '', value, time: events.length });
  };
  const takeEffect = (one: InFlightOperation): boolean => {
    const { f, argument } = one.kind;
    const next = naive.apply(state, { f, argument, result: undefined, from: 0, to: 0, must: true });
    if (next === null) return false;
    one.answer = f === 'read' ? state : f === 'dequeue' ? ((state as unknown[])[0] ?? null) : argument;
    one.state = 'happened';
    state = next.state;
    return true;
  };
  while (invokedCount < operations || running.length > 0) {
    const late = lost[pick(3 * clients)];
    if (late?.state === 'asked') takeEffect(late);
    if (invokedCount < operations && running.length < clients && pick(2) === 0) {
      const drawn = kinds[pick(kinds.length)] as Kind;
      const own = typeof drawn.argument === 'string' ? `${invokedCount};` : invokedCount;
      const kind = ORDERED.includes(drawn.f) ? { ...drawn, argument: own } : drawn;
      const one: InFlightOperation = { process: invokedCount++, kind, state: 'asked', answer: null };
      emit(one, 'invoke', kind.argument);
      running.push(one);
      continue;
    }
    const at = pick(clients);
    const one = running[at];
    if (one === undefined) continue;
    if (one.state === 'asked' && pick(25) > 0) {
      if (!takeEffect(one) && pick(MEAN_ATTEMPTS) === 0) one.state = 'refused';
      continue;
    }
    running.splice(at, 1);
    if (one.state === 'asked' || pick(25) === 0) {
      emit(one, 'info', one.kind.argument);
      if (one.state === 'asked') lost.push(one);
    } else {
      emit(one, one.state === 'happened' ? 'ok' : 'fail', one.state === 'happened' ? one.answer : one.kind.argument);
    }
  }
  return events;
}
