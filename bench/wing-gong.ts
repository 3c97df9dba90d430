/**
 * The baseline linearizability checker, for a single object. It is a plain implementation of Wing and Gong's algorithm
 * ("Testing and verifying concurrent objects", 1993) with Lowe's memoization, as in Porcupine and Knossos.
 */
import { type HistoryEvent, pairOperations } from '@polder/core/checkers';

interface ListNode {
  readonly operation: number;
  readonly isResponse: boolean;
  previous: ListNode | null;
  next: ListNode | null;
  /** For an invocation, the node of its response. */
  response: ListNode | null;
}

/** Returns the next state, or undefined if the operation is impossible in the given state. */
export type Step = (state: unknown, f: string, value: unknown) => unknown;

/** Returns whether the history is linearizable, or null if the search exceeds `maxIterations`. */
export function checkWithWingGong(
  history: readonly HistoryEvent[],
  maxIterations: number,
  step: Step = registerStep,
  initialState: unknown = null,
): boolean | null {
  const operations = pairOperations(history).filter(
    ({ outcome, f }) => outcome !== 'fail' && !(outcome === 'info' && f === 'read'),
  );
  const events: { timestamp: number; operation: number; isResponse: boolean }[] = [];
  for (const [operation, { invokedAt, completedAt }] of operations.entries()) {
    events.push(
      { timestamp: invokedAt, operation, isResponse: false },
      { timestamp: completedAt, operation, isResponse: true },
    );
  }
  events.sort((a, b) => (a.timestamp < b.timestamp ? -1 : a.timestamp > b.timestamp ? 1 : a.operation - b.operation));
  const head: ListNode = { operation: -1, isResponse: false, previous: null, next: null, response: null };
  const invocations: ListNode[] = [];
  let last = head;
  for (const { operation, isResponse } of events) {
    const node: ListNode = { operation, isResponse, previous: last, next: null, response: null };
    if (isResponse) (invocations[operation] as ListNode).response = node;
    else invocations[operation] = node;
    last.next = node;
    last = node;
  }
  let unlinearizedCount = operations.filter(({ outcome }) => outcome === 'ok').length;
  let state = initialState;
  let linearizedBits = 0n;
  const visitedStates = new Set<string>();
  const stack: { node: ListNode; state: unknown }[] = [];
  let node = head.next;
  for (let iterations = 0; unlinearizedCount > 0; iterations++) {
    if (iterations > maxIterations) return null;
    if (node !== null && !node.isResponse) {
      const operation = operations[node.operation];
      if (operation === undefined) return null;
      const nextState = step(state, operation.f, operation.value);
      const nextBits = linearizedBits | (1n << BigInt(node.operation));
      const cacheKey = `${JSON.stringify(nextState)} ${nextBits.toString(36)}`;
      if (nextState === undefined || visitedStates.has(cacheKey)) {
        node = node.next;
        continue;
      }
      visitedStates.add(cacheKey);
      stack.push({ node, state });
      state = nextState;
      linearizedBits = nextBits;
      if (operation.outcome === 'ok') unlinearizedCount--;
      unlink(node);
      node = head.next;
      continue;
    }
    const frame = stack.pop();
    if (frame === undefined) return false;
    relink(frame.node);
    if (operations[frame.node.operation]?.outcome === 'ok') unlinearizedCount++;
    linearizedBits &= ~(1n << BigInt(frame.node.operation));
    state = frame.state;
    node = frame.node.next;
  }
  return true;
}

function registerStep(state: unknown, f: string, value: unknown): unknown {
  if (f === 'read') return value === state ? state : undefined;
  if (f === 'write') return value;
  const [expected, next] = value as [unknown, unknown];
  return expected === state ? next : undefined;
}

function unlink(node: ListNode): void {
  for (const each of [node, node.response as ListNode]) {
    if (each.previous !== null) each.previous.next = each.next;
    if (each.next !== null) each.next.previous = each.previous;
  }
}

function relink(node: ListNode): void {
  for (const each of [node.response as ListNode, node]) {
    if (each.previous !== null) each.previous.next = each;
    if (each.next !== null) each.next.previous = each;
  }
}
