import { randomAt, scaleRandom } from '../../../src/base/random.ts';
import type { HistoryEvent } from '../../../src/verification/checkers/index.ts';
import { type OperationTemplate, type ReferenceModel } from './brute-force.ts';

export type RandomInt = (bound: number) => number;

export function createRandomInt(seed: number): RandomInt {
  let n = 0;
  return (bound) => scaleRandom(randomAt(seed, 1, 0, n++), bound);
}

interface InFlightOperation {
  readonly process: number;
  readonly template: OperationTemplate;
  state: 'pending' | 'applied' | 'failed';
  result: unknown;
}

/**
 * An operation that is currently impossible, such as releasing a lock that nobody holds, is retried. It fails after
 * this many attempts on average.
 */
const MEAN_ATTEMPTS_BEFORE_FAILURE = 12;

/**
 * These operations get unique arguments, so that later results reveal the order in which they ran. With few distinct
 * values, a checker could hardly rule out any order.
 */
const UNIQUE_ARGUMENT_FUNCTIONS: readonly string[] = ['enqueue', 'append'];

/**
 * Generates a history that is linearizable by construction. Some operations time out and take effect later or never. An
 * operation fails if it is impossible in the current state, such as a cas whose expected value does not match.
 */
export function generateHistory(
  model: ReferenceModel,
  templates: readonly OperationTemplate[],
  randomInt: RandomInt,
  operationCount: number,
  clientCount: number,
): HistoryEvent[] {
  const events: HistoryEvent[] = [];
  const inFlightOperations: InFlightOperation[] = [];
  const timedOutOperations: InFlightOperation[] = [];
  let state = model.initial;
  let invokedCount = 0;
  const emit = ({ process, template }: InFlightOperation, type: HistoryEvent['type'], value: unknown): void => {
    events.push({ index: events.length, process, type, f: template.f, key: '', value, time: events.length });
  };
  const takeEffect = (operation: InFlightOperation): boolean => {
    const { f, argument } = operation.template;
    const next = model.apply(state, {
      f,
      argument,
      result: undefined,
      invokeIndex: 0,
      endIndex: 0,
      isRequired: true,
    });
    if (next === null) return false;
    operation.result = f === 'read' ? state : f === 'dequeue' ? ((state as unknown[])[0] ?? null) : argument;
    operation.state = 'applied';
    state = next.state;
    return true;
  };
  while (invokedCount < operationCount || inFlightOperations.length > 0) {
    const timedOutOperation = timedOutOperations[randomInt(3 * clientCount)];
    if (timedOutOperation?.state === 'pending') takeEffect(timedOutOperation);
    if (invokedCount < operationCount && inFlightOperations.length < clientCount && randomInt(2) === 0) {
      const baseTemplate = templates[randomInt(templates.length)] as OperationTemplate;
      const uniqueArgument = typeof baseTemplate.argument === 'string' ? `${invokedCount};` : invokedCount;
      const template = UNIQUE_ARGUMENT_FUNCTIONS.includes(baseTemplate.f)
        ? { ...baseTemplate, argument: uniqueArgument }
        : baseTemplate;
      const operation: InFlightOperation = { process: invokedCount++, template, state: 'pending', result: null };
      emit(operation, 'invoke', template.argument);
      inFlightOperations.push(operation);
      continue;
    }
    const index = randomInt(clientCount);
    const operation = inFlightOperations[index];
    if (operation === undefined) continue;
    if (operation.state === 'pending' && randomInt(25) > 0) {
      if (!takeEffect(operation) && randomInt(MEAN_ATTEMPTS_BEFORE_FAILURE) === 0) operation.state = 'failed';
      continue;
    }
    inFlightOperations.splice(index, 1);
    if (operation.state === 'pending' || randomInt(25) === 0) {
      emit(operation, 'info', operation.template.argument);
      if (operation.state === 'pending') timedOutOperations.push(operation);
    } else {
      emit(
        operation,
        operation.state === 'applied' ? 'ok' : 'fail',
        operation.state === 'applied' ? operation.result : operation.template.argument,
      );
    }
  }
  return events;
}
