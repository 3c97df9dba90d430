/** Validates the return values of a scenario's functions, so that a bug in one of them is not mistaken for success. */
import { PolderError } from '../../../base/error.ts';
import { rejectReturnValue, requirePlainJson } from '../errors.ts';
import type { FaultSource } from '../faults/index.ts';
import { deepCopy } from '../json-codecs.ts';
import type { Json, Protocol, ProtocolTypes } from '../protocol.ts';
import type { ClientOperation, Workload } from '../workloads/index.ts';
import type { CheckResult, HistoryChecker } from './check.ts';
import type { Spec } from './spec.ts';
import type { Trace } from './trace.ts';

const RESULTS: readonly unknown[] = ['valid', 'invalid', 'unknown'] satisfies CheckResult['result'][];
const COMPLETIONS: readonly unknown[] = ['ok', 'fail', 'info'];

export function requireVerdict(checker: HistoryChecker, returnValue: unknown): CheckResult {
  const { result, sentence = 'the check does not say what is wrong', operations = [] } = asRecord(returnValue);
  const isEvent = (each: unknown): boolean => Number.isInteger(asRecord(each)['index']);
  if (result === 'invalid' && !(Array.isArray(operations) && operations.every(isEvent))) {
    rejectReturnValue(`The check "${checker.name}"`, returnValue, '`operations` as a list of history events');
  }
  if (RESULTS.includes(result) && typeof sentence === 'string') return { result, sentence, operations } as CheckResult;
  const expectedShape = `{ result: 'valid' | 'invalid' | 'unknown', sentence: '…' }`;
  return rejectReturnValue(`The check "${checker.name}"`, returnValue, expectedShape);
}

/** Validates the result of an invariant. Returns the description of the violation, or null if the invariant holds. */
export function requireInvariantResult(name: string, returnValue: unknown): string | null {
  if (returnValue === true) return null;
  if (typeof returnValue === 'string') return returnValue;
  return rejectReturnValue(`\`holds\` of "${name}"`, returnValue, 'true, or a sentence that describes the violation');
}

/** Validates that a function returned a string or null, and returns that value. */
export function requireStringOrNull(functionName: string, returnValue: unknown): string | null {
  if (returnValue === null || typeof returnValue === 'string') return returnValue;
  return rejectReturnValue(functionName, returnValue, 'null, or a sentence that says what is wrong');
}

export function requireProtocol<Types extends ProtocolTypes>(returnValue: Protocol<Types>): Protocol<Types> {
  if (typeof asRecord(returnValue)['begin'] === 'function') return returnValue;
  return rejectReturnValue('`replicas`', returnValue, 'a protocol, for example one made with `participants`');
}

/**
 * Wraps a workload so that its return values are validated. Values are copied in both directions, because the history
 * must not change when the workload mutates its own objects.
 */
export function withWorkloadValidation<Request>(workload: Workload<Request>): Workload<Request> {
  const { name, model, unrecorded } = workload;
  return {
    name,
    model,
    ...(unrecorded === undefined ? {} : { unrecorded }),
    begin: ({ draw, fresh, known, last }) => {
      const context = {
        draw,
        fresh,
        known: (key: string) => cloneOperation(known(key)),
        last: () => cloneOperation(last()),
      };
      const returnValue = workload.begin(context);
      const { f, key, value } = asRecord(returnValue);
      if (typeof f !== 'string' || typeof key !== 'string') {
        rejectReturnValue(
          `The workload "${name}"`,
          returnValue,
          `an operation such as { f: 'read', key: 'x', value: null }`,
        );
      }
      requirePlainJson(value, 'value', `The workload "${name}" invokes "${f}" with`);
      return { f, key, value: deepCopy(value) } as ClientOperation;
    },
    next: (operation, responses) => {
      const step = workload.next(operation, responses);
      const { type, completion, changes } = asRecord(step);
      const isStep =
        type === 'ask' ? typeof changes === 'boolean' : type === 'done' && COMPLETIONS.includes(completion);
      return isStep ? step : rejectReturnValue(`\`next\` of the workload "${name}"`, step, EXPECTED_STEP);
    },
  };
}

function cloneOperation<Operation extends { readonly value: Json } | null>(operation: Operation): Operation {
  return operation === null ? operation : { ...operation, value: deepCopy(operation.value) };
}

const EXPECTED_STEP = `{ type: 'ask', request, changes: true | false }, or done(value, 'ok' | 'fail' | 'info')`;

/** Wraps a fault source so that the result of `plan` is validated. */
export function withPlanValidation(source: FaultSource): FaultSource {
  const { name, weight } = source;
  const plan: FaultSource['plan'] = (context, draw) => {
    const steps: unknown = source.plan(context, draw);
    if (Array.isArray(steps) && steps.every(isPlannedStep)) return steps;
    return rejectReturnValue(`\`plan\` of the fault "${name}"`, steps, 'a list of steps { afterUs, act }');
  };
  return { name, weight, plan };
}

function isPlannedStep(step: unknown): boolean {
  const { afterUs, act } = asRecord(step);
  return Number.isFinite(afterUs) && typeof asRecord(act)['type'] === 'string';
}

function asRecord(value: unknown): Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null ? (value as Record<string, unknown>) : {};
}

/**
 * Returns the protocol for a seed or a trace. Throws `TraceDoesNotFit` if the trace has a different number of members,
 * or was recorded with a newer version (`edition`) of the scenario.
 */
export function resolveProtocol<Types extends ProtocolTypes>(
  spec: Spec<Types>,
  seed: number,
  trace: Trace | null,
): Protocol<Types> {
  const { replicas } = spec.options;
  const { edition = 1 } = trace ?? spec.options;
  if (edition > (spec.options.edition ?? 1)) {
    const problem = `the trace was recorded with edition ${edition} of scenario "${spec.name}", which is newer than this one`;
    throw new PolderError('TraceDoesNotFit', `${problem}. Replay it with the version that recorded it`);
  }
  const protocol = requireProtocol(typeof replicas === 'function' ? replicas(seed, trace?.members, edition) : replicas);
  if (trace !== null && trace.members !== protocol.members) {
    const problem = `the trace has ${trace.members} members, scenario "${spec.name}" has ${protocol.members}`;
    const advice = `let \`replicas\` be a function (seed, members = ${protocol.members}), and set \`name\` to "${spec.name}"`;
    throw new PolderError('TraceDoesNotFit', `${problem}. If only the member count has changed, ${advice}`);
  }
  return protocol;
}
