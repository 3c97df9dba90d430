import { seedCount } from '@polder/test-support/seeds';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import {
  allInterleavings,
  buildHistory,
  isLinearizable,
  OPERATION_TEMPLATES,
  type OperationTemplate,
  REFERENCE_MODELS,
  type ReferenceModel,
  toSpans,
} from '../../../test/verification/checkers/brute-force.ts';
import { createRandomInt, generateHistory, type RandomInt } from '../../../test/verification/checkers/clients.ts';
import {
  checkLinearizable,
  formatHistory,
  type HistoryEvent,
  LinearizabilityChecker,
  type Model,
  type Violation,
} from './index.ts';
import { toColumns } from './linearizable/columns.ts';
import { KeySearch, type KeySearchResult, type SearchOptions } from './linearizable/key-search.ts';
import { getModelByName } from './models/infer.ts';

/**
 * Overrides the number of random histories per test and model. For a long run:
 * POLDER_CAMPAIGN=100000 npx vitest run --testTimeout 3600000 checkers/every-model.long.test.ts
 */
const CAMPAIGN_RUNS = Number(process.env['POLDER_CAMPAIGN'] ?? 0);
const RANDOM_RUNS = CAMPAIGN_RUNS || seedCount({ sample: 300, full: 1000 });
const SIMULATED_CLIENT_RUNS = CAMPAIGN_RUNS === 0 ? 40 : Math.ceil(CAMPAIGN_RUNS / 20);

interface VerdictCounts {
  valid: number;
  invalid: number;
  unknown: number;
}

const MODELS = Object.keys(OPERATION_TEMPLATES);

/** An initial value for each model, as a read returns it. */
const INITIAL_VALUES: Readonly<Record<string, unknown>> = {
  register: 1,
  'cas-register': 1,
  'append-log': [1],
  queue: [1, 2],
  set: [1],
  lock: 'a',
  text: 'a',
  counter: 2,
};

function getReferenceModel(model: string): ReferenceModel {
  return REFERENCE_MODELS[model] as ReferenceModel;
}

function expectAgreement(model: string, events: readonly HistoryEvent[], verdictCounts: VerdictCounts): void {
  const reference = getReferenceModel(model);
  const verdict = checkLinearizable(events, { model });
  verdictCounts[verdict.result]++;
  if (verdict.result === 'unknown') {
    expect(Object.values(verdict.operations).every(({ ok }) => ok === 0)).toBe(true);
    return;
  }
  const isCorrect = (verdict.result === 'valid') === isLinearizable(events, reference);
  if (!isCorrect) expect.fail(`${model}: ${verdict.result}, brute force says otherwise\n${formatHistory(events)}`);
  if (verdict.violation === undefined) return;
  const { prefixLength } = verdict.violation;
  const isShortest =
    !isLinearizable(events, reference, prefixLength) && isLinearizable(events, reference, prefixLength - 1);
  if (!isShortest) expect.fail(`${model}: ${prefixLength} is not the shortest prefix\n${formatHistory(events)}`);
  const problem = validateOrder(verdict.violation, events, reference);
  if (problem !== null) expect.fail(`${model}: ${problem}\n${formatHistory(events)}`);
}

/**
 * Checks the operation order that a violation reports. The order must be legal, respect real time, and contain every
 * operation that returned before the violation. Returns the problem, or null if there is none.
 */
function validateOrder(
  { order, prefixLength }: Violation,
  events: readonly HistoryEvent[],
  reference: ReferenceModel,
): string | null {
  const processes = order.map((operation) => operation.process);
  const subject = `the order of processes ${processes}`;
  if (new Set(processes).size !== processes.length) return `${subject} contains a duplicate`;
  const spans = toSpans(events, prefixLength - 1);
  const spanByProcess = new Map(spans.map((span) => [events[span.invokeIndex]?.process as number, span]));
  let state = reference.initial;
  for (const [i, { process, invokedAt }] of order.entries()) {
    const span = spanByProcess.get(process);
    if (span === undefined) return `${subject} contains a process that was not invoked: ${process}`;
    const next = reference.apply(state, span);
    if (next === null) return `${subject} is not legal at ${process}`;
    state = next.state;
    if (order.slice(i + 1).some((other) => other.completedAt < invokedAt)) return `${subject} violates real-time order`;
  }
  for (const [process, span] of spanByProcess) {
    if (span.isRequired && !processes.includes(process)) return `${subject} lacks ${process}`;
  }
  return null;
}

/** Asserts that after each event the streaming checker agrees with brute force on the prefix so far. */
function expectStreamingAgreement(model: string, events: readonly HistoryEvent[], openReadCount: number): void {
  const checker = new LinearizabilityChecker(model);
  for (let i = 0; i < openReadCount; i++) {
    const invocation = {
      index: i,
      process: 1000 + i,
      type: 'invoke',
      f: 'read',
      key: '',
      value: null,
      time: 0,
    } as const;
    expect(checker.add(invocation)).toBeNull();
  }
  let isValidSoFar = true;
  for (const [i, event] of events.entries()) {
    const violation = checker.add({ ...event, index: event.index + openReadCount });
    const prefix = events.slice(0, i + 1);
    if (isValidSoFar) isValidSoFar = isLinearizable(prefix, getReferenceModel(model));
    if ((violation === null) !== isValidSoFar) expect.fail(`${model}: wrong at event ${i}\n${formatHistory(events)}`);
    if (violation === null) continue;
    expect(violation.prefixLength).toBe(openReadCount + i + 1);
    expect(checker.verdict().violation).toBe(violation);
    return;
  }
  expect(checker.verdict().result).not.toBe('invalid');
}

function pickTemplates(model: string, templateIndexes: readonly number[]): OperationTemplate[] {
  const templates = OPERATION_TEMPLATES[model] as readonly OperationTemplate[];
  return templateIndexes.map((index) => templates[index % templates.length] as OperationTemplate);
}

/** Builds an interleaving. Each random choice either invokes the next operation or completes a pending operation. */
function buildInterleaving(count: number, choices: readonly number[]): number[] {
  const interleaving: number[] = [];
  const pendingOperations: number[] = [];
  let invokedCount = 0;
  for (let i = 0; interleaving.length < 2 * count; i++) {
    const choice = choices[i % choices.length] as number;
    if (invokedCount < count && (pendingOperations.length === 0 || choice % 5 < 3)) {
      pendingOperations.push(invokedCount);
      interleaving.push(invokedCount++);
    } else {
      interleaving.push(...pendingOperations.splice(Math.floor(choice / 5) % pendingOperations.length, 1));
    }
  }
  return interleaving;
}

/**
 * Returns the history with one result replaced by another. For locks, which return no results, every failure becomes a
 * success instead.
 */
function withAlteredResult(events: readonly HistoryEvent[], randomInt: RandomInt): HistoryEvent[] {
  const results = events.filter((event) => event.type === 'ok' && (event.f === 'read' || event.f === 'dequeue'));
  const [victim, other] = [results[randomInt(results.length)], results[randomInt(results.length)]];
  return events.map((event): HistoryEvent => {
    if (results.length > 0) return event === victim ? { ...event, value: other?.value } : event;
    return event.type === 'fail' ? { ...event, type: 'ok' } : event;
  });
}

const randomHistory = (model: string, maxCount: number): fc.Arbitrary<HistoryEvent[]> =>
  fc
    .integer({ min: 3, max: maxCount })
    .chain((count) =>
      fc.tuple(
        fc.array(fc.nat(1000), { minLength: count, maxLength: count }),
        fc.array(fc.nat(1000), { minLength: 2 * count, maxLength: 2 * count }),
      ),
    )
    .map(([templateIndexes, choices]) =>
      buildHistory(buildInterleaving(templateIndexes.length, choices), pickTemplates(model, templateIndexes)),
    );

describe.each(MODELS)('%s (L1)', (model) => {
  test('the verdict and its counterexample are correct for every history of up to three operations (D6)', () => {
    const verdictCounts = { valid: 0, invalid: 0, unknown: 0 };
    const templateCount = (OPERATION_TEMPLATES[model] as readonly OperationTemplate[]).length;
    for (const count of [1, 2, 3]) {
      for (const interleaving of allInterleavings(count)) {
        for (let combination = 0; combination < templateCount ** count; combination++) {
          const templateIndexes = Array.from(
            { length: count },
            (_, i) => Math.floor(combination / templateCount ** i) % templateCount,
          );
          expectAgreement(model, buildHistory(interleaving, pickTemplates(model, templateIndexes)), verdictCounts);
        }
      }
    }
    expect(verdictCounts.valid).toBeGreaterThan(500);
    expect(verdictCounts.invalid).toBeGreaterThan(500);
  });

  test('the verdict matches brute force on random histories of up to seven operations', async () => {
    const verdictCounts = { valid: 0, invalid: 0, unknown: 0 };
    await fc.assert(
      fc.property(randomHistory(model, 7), (events) => expectAgreement(model, events, verdictCounts)),
      { seed: 7, numRuns: RANDOM_RUNS },
    );
    expect(verdictCounts.invalid).toBeGreaterThan(RANDOM_RUNS / 20);
    expect(verdictCounts.valid).toBeGreaterThan(RANDOM_RUNS / 20);
  });

  test('the verdict matches brute force with a non-empty initial value', async () => {
    const initialValue = INITIAL_VALUES[model];
    const reference = { ...getReferenceModel(model), initial: initialValue };
    const verdictCounts = { valid: 0, invalid: 0, unknown: 0 };
    await fc.assert(
      fc.property(randomHistory(model, 6), (events) => {
        for (const initialOptions of [{ firstValue: initialValue }, { firstValues: new Map([['', initialValue]]) }]) {
          const verdict = checkLinearizable(events, { model, ...initialOptions });
          verdictCounts[verdict.result]++;
          if (verdict.result === 'unknown') return;
          if ((verdict.result === 'valid') !== isLinearizable(events, reference))
            expect.fail(`${model}: ${verdict.result}, brute force says otherwise\n${formatHistory(events)}`);
          expect(verdict.assumed).toBeUndefined();
          const checker = new LinearizabilityChecker(model, initialOptions);
          for (const event of events) checker.add(event);
          expect(checker.verdict().result).toBe(verdict.result);
        }
      }),
      { seed: 17, numRuns: RANDOM_RUNS },
    );
    expect(Math.min(verdictCounts.valid, verdictCounts.invalid)).toBeGreaterThan(RANDOM_RUNS / 20);
  });

  test('the best-first search matches brute force on the verdict and the violating operation', async () => {
    const modelWithHints = getModelByName(model);
    const { name, functions, partitioned, initial, identity, step, complaint } = modelWithHints;
    const modelWithoutHints: Model = { name, functions, partitioned, initial, identity, step, complaint };
    const verdictCounts = { valid: 0, invalid: 0, unknown: 0 };
    await fc.assert(
      fc.property(
        randomHistory(model, 7),
        fc.constantFrom(modelWithHints, modelWithoutHints),
        (events, chosenModel) => {
          const columns = toColumns(events, chosenModel, String);
          const search = new KeySearch(events, columns, columns.eventsByKey[0] as Int32Array, chosenModel, {
            maxBreadth: 0,
          });
          // Advance one configuration at a time, to check that an interrupted search resumes correctly.
          let result = search.run(1);
          for (let stateBudget = 2; result === null; stateBudget++) result = search.run(stateBudget);
          verdictCounts[result.type]++;
          const reference = getReferenceModel(model);
          const end = result.type === 'invalid' ? (columns.completedAt[result.operation] as number) : events.length;
          const isCorrect =
            isLinearizable(events, reference, end) &&
            (result.type === 'valid' || !isLinearizable(events, reference, end + 1));
          if (!isCorrect) expect.fail(`${model}: ${result.type} at ${end}\n${formatHistory(events)}`);
        },
      ),
      { seed: 13, numRuns: RANDOM_RUNS },
    );
    expect(Math.min(verdictCounts.valid, verdictCounts.invalid)).toBeGreaterThan(RANDOM_RUNS / 20);
  });

  test('a search that evicts old configurations to stay within maxRecords gives the same verdicts (L1)', () => {
    const resolvedModel = getModelByName(model);
    const verdictCounts = { valid: 0, invalid: 0, unknown: 0 };
    for (let seed = 0; seed < SIMULATED_CLIENT_RUNS; seed++) {
      const randomInt = createRandomInt(seed);
      const templates = OPERATION_TEMPLATES[model] as readonly OperationTemplate[];
      const validHistory = generateHistory(
        getReferenceModel(model),
        templates,
        randomInt,
        100,
        model === 'queue' ? 2 : 4,
      );
      for (const events of [validHistory, withAlteredResult(validHistory, randomInt)]) {
        const columns = toColumns(events, resolvedModel, String);
        const searchWith = (options: SearchOptions): KeySearchResult | null =>
          new KeySearch(events, columns, columns.eventsByKey[0] as Int32Array, resolvedModel, options).run(100_000);
        const result = searchWith({ maxBreadth: 0, maxRecords: 400 });
        verdictCounts[result?.type ?? 'unknown']++;
        if (result === null || result.type === 'unknown') continue;
        expect(result, `seed ${seed}\n${formatHistory(events)}`).toEqual(searchWith({}));
      }
    }
    expect(Math.min(verdictCounts.valid, verdictCounts.invalid)).toBeGreaterThan(0);
  });

  test('the streaming checker matches brute force after each event of a random history (L6)', async () => {
    await fc.assert(
      fc.property(randomHistory(model, 6), fc.boolean(), (events, hasManyOpenReads) => {
        // The checker uses one bit per in-flight operation. Forty reads that never return therefore push the other
        // operations into the second 32-bit word of its bitmasks.
        expectStreamingAgreement(model, events, hasManyOpenReads && 'read' in getModelByName(model).functions ? 40 : 0);
      }),
      { seed: 11, numRuns: RANDOM_RUNS },
    );
  });

  test('histories of a correct object are valid for both the batch and the streaming checker (L3)', () => {
    // The states of logs and queues record the order of operations, so high concurrency causes a state explosion.
    const mayExceedBudget = ['queue', 'append-log', 'text'].includes(model);
    const clients = model === 'queue' ? 2 : mayExceedBudget ? 4 : 7;
    for (let seed = 0; seed < SIMULATED_CLIENT_RUNS; seed++) {
      const events = generateHistory(
        getReferenceModel(model),
        OPERATION_TEMPLATES[model] as readonly OperationTemplate[],
        createRandomInt(seed),
        model === 'queue' ? 25 : 60,
        clients,
      );
      const verdict = checkLinearizable(events, { model });
      if (verdict.result === 'unknown' && CAMPAIGN_RUNS > 0 && mayExceedBudget) continue;
      if (verdict.result !== 'valid')
        expect.fail(`seed ${seed}: ${verdict.reason ?? verdict.violation?.sentence}\n${formatHistory(events)}`);
      const checker = new LinearizabilityChecker(model);
      for (const event of events) {
        if (checker.add(event) !== null) expect.fail(`seed ${seed}: wrong at ${event.index}\n${formatHistory(events)}`);
      }
      expect(checker.verdict().result, `seed ${seed}`).toBeOneOf(mayExceedBudget ? ['valid', 'unknown'] : ['valid']);
      expect(checker.verdict().operations).toEqual(verdict.operations);
    }
  });

  test('the batch and streaming checkers agree on a history with an altered result (L3)', () => {
    let violationCount = 0;
    for (let seed = 0; seed < SIMULATED_CLIENT_RUNS; seed++) {
      const randomInt = createRandomInt(seed);
      const events = generateHistory(
        getReferenceModel(model),
        OPERATION_TEMPLATES[model] as readonly OperationTemplate[],
        randomInt,
        40,
        model === 'queue' ? 2 : 4,
      );
      const altered = withAlteredResult(events, randomInt);
      const verdict = checkLinearizable(altered, { model });
      const checker = new LinearizabilityChecker(model);
      for (const event of altered) checker.add(event);
      const streamed = checker.verdict().result;
      // The streaming checker cannot see future results, so it exhausts its budget sooner on these models.
      if (streamed === 'unknown' && ['queue', 'append-log', 'text'].includes(model)) continue;
      if (streamed !== verdict.result)
        expect.fail(
          `seed ${seed}: ${streamed} from the streaming checker, but the batch checker says ${verdict.result}\n${formatHistory(altered)}`,
        );
      if (verdict.violation !== undefined) {
        violationCount++;
        const problem = validateOrder(verdict.violation, altered, getReferenceModel(model));
        if (problem !== null) expect.fail(`seed ${seed}: ${problem}\n${formatHistory(altered)}`);
      }
    }
    expect(violationCount).toBeGreaterThan(0);
  });
});

test('the best-first search does not linearize an indeterminate operation before its invocation (D6)', () => {
  // The read returns [1, 1], so it saw both appends of 1. The second one began after the append of 2 had returned,
  // so the read should contain 2 as well.
  const events = (
    [
      [0, 'invoke', 'append', 1],
      [0, 'info', 'append', 1],
      [1, 'invoke', 'read', null],
      [2, 'invoke', 'append', 2],
      [2, 'ok', 'append', 2],
      [3, 'invoke', 'append', 1],
      [3, 'info', 'append', 1],
      [1, 'ok', 'read', [1, 1]],
    ] as const
  ).map(([process, type, f, value], index) => ({ index, process, type, f, key: '', value, time: index }));
  const model = getModelByName('append-log');
  const columns = toColumns(events, model, String);
  const search = new KeySearch(events, columns, columns.eventsByKey[0] as Int32Array, model, { maxBreadth: 0 });
  expect(search.run(1_000)).toEqual({ type: 'invalid', operation: 1 });
});
