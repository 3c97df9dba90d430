import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { isCausal } from '../../../../test/verification/checkers/causal/brute-force.ts';
import {
  historyCount,
  type OperationTuple,
  propertyOptions,
  sequentialHistory,
  TIMEOUT_MS,
} from '../../../../test/verification/checkers/recorded.ts';
import { randomAt, scaleRandom } from '../../../base/random.ts';
import type { RecordedOperation } from '../recorded.ts';
import { checkCausal } from './check.ts';
import type { CausalModel } from './model.ts';

/** Causal consistency, causal convergence and causal memory, as defined by Bouajjani et al. (2017). */
const MODELS: readonly CausalModel[] = ['CC', 'CCv', 'CM'];

/** Parses sessions in the paper's notation: `w x 1` and `r x 1`, where 0 is the initial value. */
function parseSessions(...lines: string[]): RecordedOperation[] {
  const operations = lines.flatMap((line, process) =>
    line.split(', ').map((step): OperationTuple => {
      const [f, key, value] = step.split(' ');
      return [process, f === 'w' ? 'write' : 'read', value === '0' ? null : Number(value), key as string];
    }),
  );
  return sequentialHistory(...operations);
}

function satisfiedModels(history: readonly RecordedOperation[]): string {
  return MODELS.filter((model) => checkCausal(history, { model }).result === 'valid').join(' ');
}

describe('Bouajjani et al., figure 2', () => {
  test('(a) CM but not CCv', () => {
    expect(satisfiedModels(parseSessions('w x 1, r x 2', 'w x 2, r x 1'))).toBe('CC CM');
  });

  test('(b) CCv but not CM', () => {
    expect(satisfiedModels(parseSessions('w z 1, w x 1, w y 1', 'w x 2, r z 0, r y 1, r x 2'))).toBe('CC CCv');
  });

  test('(c) CC but neither CM nor CCv', () => {
    expect(satisfiedModels(parseSessions('w x 1', 'w x 2, r x 1, r x 2'))).toBe('CC');
  });

  test('(d) CC, CCv and CM, though not sequentially consistent', () => {
    expect(satisfiedModels(parseSessions('w x 1, r y 0, w y 1, r x 1', 'w x 2, r y 0, w y 2, r x 2'))).toBe(
      'CC CCv CM',
    );
  });

  test('(e) neither CC, CCv nor CM', () => {
    expect(satisfiedModels(parseSessions('w x 1, w y 1', 'r y 1, w x 2', 'r x 2, r x 1'))).toBe('');
  });
});

describe('bad patterns (the anomalies that Bouajjani et al. define)', () => {
  test.each<[string, CausalModel, RecordedOperation[]]>([
    ['CyclicCO', 'CC', parseSessions('r x 1, w y 1', 'r y 1, w x 1')],
    ['WriteCOInitRead', 'CC', parseSessions('w x 1, w y 1', 'r y 1, r x 0')],
    ['ThinAirRead', 'CC', parseSessions('r x 7')],
    ['WriteCORead', 'CC', parseSessions('w x 1, w x 2', 'r x 2, r x 1')],
    ['CyclicCF', 'CCv', parseSessions('w x 1, r x 2', 'w x 2, r x 1')],
    ['WriteHBInitRead', 'CM', parseSessions('w z 1, w x 1, w y 1', 'w x 2, r z 0, r y 1, r x 2')],
    ['CyclicHB', 'CM', parseSessions('w x 1', 'w x 2, r x 1, r x 2')],
  ])('reports %s with its operations and a message', (pattern, model, history) => {
    const [violation, ...others] = checkCausal(history, { model }).violations;
    expect(others).toEqual([]);
    expect(violation?.pattern).toBe(pattern);
    expect(violation?.operations.length).toBeGreaterThan(0);
    expect(violation?.sentence).toMatch(/^[A-Z].*event \d+.*\.$/);
  });

  test('a stale read is explained by the causal path from the newer write', () => {
    const history = parseSessions('w x 1, w x 2, w y 1', 'r y 1, w z 1', 'r z 1, r x 1');
    expect(checkCausal(history).violations[0]?.sentence).toBe(
      'Process 2\'s read of 1 at "x" (event 12) is stale: the read comes causally after process 0\'s write of 2 at "x" ' +
        '(event 2): then process 0 performed its write of 1 at "y" (event 4); process 1 read that (event 6); then process 1 ' +
        'performed its write of 1 at "z" (event 8); process 2 read that (event 10); then process 2 performed its read of 1 at "x" ' +
        '(event 12). And that write itself comes causally after process 0\'s write of 1 at "x" (event 0): then process ' +
        '0 performed its write of 2 at "x" (event 2).',
    );
  });
});

const arbitraryStep = fc.record({
  process: fc.nat(2),
  write: fc.boolean(),
  key: fc.nat(1),
  pick: fc.nat(5),
  outcomeChoice: fc.nat(15),
});

/**
 * Generates short histories whose reads return any written value. `pick` selects the value that a read returns.
 * `outcomeChoice` makes a write fail (1), have an unknown outcome (0 or 2), or succeed.
 */
function arbitraryHistories(length: number): fc.Arbitrary<RecordedOperation[]> {
  return fc.array(arbitraryStep, { minLength: 2, maxLength: length }).map((steps) => {
    const written: number[][] = [[], []];
    for (const [index, { write, key, outcomeChoice }] of steps.entries())
      if (write && outcomeChoice !== 1) written[key]?.push(index + 1);
    return sequentialHistory(
      ...steps.map(({ process, write, key, pick, outcomeChoice }, index): OperationTuple => {
        const name = ['x', 'y'][key] as string;
        if (write)
          return [
            process,
            'write',
            index + 1,
            name,
            outcomeChoice === 0 || outcomeChoice === 2 ? 'info' : outcomeChoice === 1 ? 'fail' : 'ok',
          ];
        const values = [null, ...(written[key] ?? [])];
        return [process, 'read', values[pick % values.length], name];
      }),
    );
  });
}

describe('compared with a brute-force checker', () => {
  test.each(MODELS)(
    '%s: bad-pattern detection agrees with a search of all causal orders',
    async (model) => {
      const verdictCounts = { valid: 0, invalid: 0, unknown: 0 };
      await fc.assert(
        fc.property(arbitraryHistories(5), (history) => {
          const { result, violations } = checkCausal(history, { model });
          verdictCounts[result]++;
          if (result === 'unknown') return;
          expect(result, violations[0]?.sentence).toBe(isCausal(history, model) ? 'valid' : 'invalid');
        }),
        propertyOptions(1_200),
      );
      expect(Math.min(verdictCounts.valid, verdictCounts.invalid)).toBeGreaterThan(50);
    },
    TIMEOUT_MS,
  );

  test.each(MODELS)('%s: agrees on every one-key history of two sessions with up to four operations', (model) => {
    let count = 0;
    for (const processIds of [
      [0, 1],
      [0, 0, 1],
      [0, 0, 1, 1],
      [0, 1, 1, 1],
    ]) {
      for (const history of allHistories(processIds)) {
        const { result } = checkCausal(history, { model });
        if (result === 'unknown') continue;
        count++;
        expect(result, JSON.stringify(history)).toBe(isCausal(history, model) ? 'valid' : 'invalid');
      }
    }
    expect(count).toBeGreaterThan(200);
  });
});

function allHistories(processIds: readonly number[]): RecordedOperation[][] {
  let all: OperationTuple[][] = [[]];
  for (const [index, process] of processIds.entries()) {
    all = all.flatMap((prefix) => {
      const reads = [null, ...processIds.map((_, other) => other + 1)].map((value): OperationTuple[] => [
        ...prefix,
        [process, 'read', value],
      ]);
      return [...reads, [...prefix, [process, 'write', index + 1]]];
    });
  }
  return all.map((tuples) => sequentialHistory(...tuples));
}

/**
 * Simulates replicas with causal delivery. Conflicts are resolved by Lamport timestamp if `isLastWriterWins` is set,
 * and otherwise by arrival order.
 */
function runReplicas(seed: number, isLastWriterWins: boolean, operationCount: number): RecordedOperation[] {
  let randomCount = 0;
  const randomBelow = (bound: number): number => scaleRandom(randomAt(seed, 0, 0, randomCount++), bound);
  const replicaCount = 3;
  type Write = {
    key: string;
    value: number;
    from: number;
    sequence: number;
    dependencies: number[];
    timestamp: number;
  };
  const replicas = Array.from({ length: replicaCount }, () => {
    return { versionVector: new Array<number>(replicaCount).fill(0), state: new Map<string, Write>(), clock: 0 };
  });
  const sent: Write[] = [];
  const history: OperationTuple[] = [];
  const apply = (to: number, write: Write): void => {
    const replica = replicas[to] as (typeof replicas)[number];
    replica.versionVector[write.from] = write.sequence;
    replica.clock = Math.max(replica.clock, write.timestamp);
    const old = replica.state.get(write.key);
    const isNewerWrite =
      old === undefined ||
      old.timestamp < write.timestamp ||
      (old.timestamp === write.timestamp && old.from < write.from);
    if (!isLastWriterWins || isNewerWrite) replica.state.set(write.key, write);
  };
  for (let step = 1; step <= operationCount; step++) {
    const process = randomBelow(replicaCount);
    const replica = replicas[process] as (typeof replicas)[number];
    for (let tries = randomBelow(4); tries > 0; tries--) {
      const deliverable = sent.filter(({ from, sequence, dependencies }) => {
        return (
          sequence === (replica.versionVector[from] ?? 0) + 1 &&
          dependencies.every((seen, other) => other === from || seen <= (replica.versionVector[other] ?? 0))
        );
      });
      const write = deliverable[randomBelow(Math.max(1, deliverable.length))];
      if (write !== undefined) apply(process, write);
    }
    const key = `k${randomBelow(2)}`;
    if (randomBelow(2) === 0) {
      history.push([process, 'read', replica.state.get(key)?.value ?? null, key]);
      continue;
    }
    const sequence = (replica.versionVector[process] ?? 0) + 1;
    const write = {
      key,
      value: step,
      from: process,
      sequence,
      dependencies: [...replica.versionVector],
      timestamp: replica.clock + 1,
    };
    sent.push(write);
    apply(process, write);
    history.push([process, 'write', step, key]);
  }
  return sequentialHistory(...history);
}

describe('simulated stores', () => {
  test(
    'causal delivery satisfies CM, and with last-writer-wins it satisfies CCv',
    () => {
      let divergentCount = 0;
      for (let seed = 0; seed < historyCount(120); seed++) {
        const arrivalOrderHistory = runReplicas(seed, false, 60);
        expect(checkCausal(arrivalOrderHistory, { model: 'CM' }).result, `seed ${seed}`).toBe('valid');
        expect(checkCausal(runReplicas(seed, true, 60), { model: 'CCv' }).result, `seed ${seed}`).toBe('valid');
        if (checkCausal(arrivalOrderHistory, { model: 'CCv' }).result === 'invalid') divergentCount++;
      }
      expect(divergentCount).toBeGreaterThan(20);
    },
    TIMEOUT_MS,
  );
});

describe('edge cases and inconclusive histories', () => {
  test('the verdict is unknown if a history has no operations, no successes or no reads (D5)', () => {
    for (const history of [[], sequentialHistory([0, 'write', 1, 'x', 'info']), sequentialHistory([0, 'write', 1])]) {
      expect(checkCausal(history)).toMatchObject({ result: 'unknown', violations: [] });
    }
  });

  test('writing null or a duplicate value gives the verdict unknown, with a reason', () => {
    const verdict = checkCausal(sequentialHistory([0, 'write', 1], [1, 'write', 1], [1, 'read', 1]));
    expect(verdict).toMatchObject({ result: 'unknown' });
    expect(verdict.reason).toContain('write the same');
    expect(checkCausal(sequentialHistory([0, 'write', null], [1, 'read', null])).reason).toContain('the initial value');
  });

  test('the verdict is unknown if a history exceeds maxCells', () => {
    const verdict = checkCausal(parseSessions('w x 1', 'r x 1'), { maxCells: 3 });
    expect(verdict).toMatchObject({ result: 'unknown' });
    expect(verdict.reason).toContain('raise maxCells');
  });

  test('a write of unknown outcome may become visible late, to other processes first, or never (D6)', () => {
    const late = sequentialHistory(
      [0, 'write', 1, 'x', 'info'],
      [0, 'read', null],
      [1, 'read', 1],
      [0, 'read', null],
      [0, 'read', 1],
    );
    for (const model of MODELS) expect(checkCausal(late, { model }).result).toBe('valid');
    const regressing = sequentialHistory([0, 'write', 1, 'x', 'info'], [1, 'read', 1], [1, 'read', null]);
    for (const model of MODELS) expect(checkCausal(regressing, { model }).result).toBe('invalid');
  });

  test('a read of a failed write is a thin-air read', () => {
    const history = sequentialHistory([0, 'write', 1, 'x', 'fail'], [1, 'read', 1]);
    expect(checkCausal(history).violations[0]?.sentence).toContain('the only write of that value had failed');
  });

  test('a cas is a read then a write; if an indeterminate cas is observed, its read counts too', () => {
    expect(
      checkCausal(sequentialHistory([0, 'cas', [null, 1]], [1, 'cas', [1, 2], 'x', 'info'], [2, 'read', 2])).result,
    ).toBe('valid');
    expect(
      checkCausal(
        sequentialHistory([0, 'cas', [null, 1]], [1, 'cas', [1, 2], 'x', 'info'], [2, 'read', 2], [2, 'read', 1]),
      ).result,
    ).toBe('invalid');
    expect(checkCausal(sequentialHistory([1, 'cas', [7, 2], 'x', 'info'], [2, 'read', 2])).violations[0]?.pattern).toBe(
      'ThinAirRead',
    );
    expect(checkCausal(sequentialHistory([1, 'cas', [7, 2], 'x', 'info'], [2, 'read', null])).result).toBe('valid');
  });

  test('an unsupported function is rejected', () => {
    expect(() => checkCausal(sequentialHistory([0, 'enqueue', 1]))).toThrow('use read, write or cas');
  });
});
