import nodeCrypto, { randomFill, randomInt, randomUUID } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { scheduler, setTimeout as wait } from 'node:timers/promises';
import util, { promisify } from 'node:util';
import { deflate } from 'node:zlib';
import {
  type ClientOperation,
  check,
  crash,
  directWorkload,
  type FaultSource,
  type Json,
  network,
  type ProtocolTypes,
  type RunReport,
  type Scenario,
  scenario,
  seconds,
  type Workload,
} from '@polder/core/simulation';
import { done } from '@polder/core/simulation/internal';
import { describe, expect, test } from 'vitest';
import broadcast from '../../../../examples/maelstrom/broadcast.ts';
import growOnlySet from '../../../../examples/maelstrom/g-set.ts';
import uniqueIds from '../../../../examples/maelstrom/unique-ids.ts';
import { type Body, type Node, type NodeProgram, RpcError } from '../maelstrom/index.ts';
import { record, run } from '../runner/run.ts';
import { nodes } from './nodes.ts';

/** A grow-only set workload that uses the message and field names of one of Maelstrom's workloads. */
function createSetWorkload(addType: string, elementField: string, elementsField: string): Workload<Body> {
  return {
    name: addType,
    model: 'none',
    begin: ({ draw, fresh }) => {
      return draw(2) === 0 ? { f: 'read', key: '', value: null } : { f: 'add', key: '', value: fresh() };
    },
    next: ({ f, value }, [response]) => {
      if (response === undefined) {
        return {
          type: 'ask',
          changes: f === 'add',
          request: f === 'add' ? { type: addType, [elementField]: value } : { type: 'read' },
        };
      }
      return done(
        f === 'add'
          ? value
          : Array.isArray(response)
            ? response
            : ((response as Record<string, Json>)[elementsField] as Json),
      );
    },
  };
}

/** Checks that every read returns all elements added at least 3 s earlier, whichever node serves the read. */
const containsOldElements = check('Known', (history) => {
  const added = history.filter(({ f, type }) => f === 'add' && type === 'ok');
  const reads = history.filter(({ f, type }) => f === 'read' && type === 'ok');
  for (const { time, value } of reads.slice(-20)) {
    const missing = added.find(
      (addition) => addition.time < time - seconds(3) && !(value as unknown[]).includes(addition.value),
    );
    if (missing !== undefined) return { result: 'invalid', sentence: `${missing.value} is missing` };
  }
  return { result: 'valid', sentence: '' };
});

const idsAreUnique = check('Unique', (history) => {
  const ids = history.filter(({ type }) => type === 'ok').map(({ value }) => JSON.stringify(value));
  const [duplicateId = ''] = ids.filter((id, i) => ids.indexOf(id) !== i);
  return { result: duplicateId === '' ? 'valid' : 'invalid', sentence: duplicateId };
});

function createThreeNodeScenario(
  program: NodeProgram,
  workload: Workload<ClientOperation | Body>,
  ...faults: FaultSource[]
): Scenario<ProtocolTypes> {
  const baseScenario = scenario({ replicas: nodes({ name: 'three', members: 3, program }), faultPhaseUs: seconds(6) });
  return baseScenario.workload(workload).faults(...faults) as unknown as Scenario<ProtocolTypes>;
}

const askWorkload = directWorkload('asking', 'none', () => ({ f: 'ask', key: 'k', value: 7 }));

/** Runs one seed in which clients send only `ask` operations. */
function runAskWorkload(program: NodeProgram, ...faults: FaultSource[]): Promise<RunReport> {
  return record(createThreeNodeScenario(program, askWorkload, ...faults), 1);
}

describe('the Maelstrom examples work unmodified', () => {
  test.each([
    ['broadcast', broadcast, createSetWorkload('broadcast', 'message', 'messages')],
    ['g-set', growOnlySet, createSetWorkload('add', 'element', 'value')],
  ])('%s reaches every node despite message loss', async (_name, program, workload) => {
    const report = await run(createThreeNodeScenario(program, workload, network.lossy()).check(containsOldElements), {
      seeds: 2,
    });
    expect(report.violations).toEqual([]);
    expect(report.operations.ok).toBeGreaterThan(1_000);
    expect(report.frames.lost).toBeGreaterThan(0);
  });

  test('unique-ids generates no duplicates, unless a node crashes and forgets its count', async () => {
    const idScenario = createThreeNodeScenario(
      uniqueIds,
      directWorkload('ids', 'none', () => ({ f: 'generate', key: '', value: null })),
    );
    expect((await run(idScenario.check(idsAreUnique), { seeds: 2 })).violations).toEqual([]);
    const { violations } = await run(idScenario.faults(crash()).check(idsAreUnique), { seeds: 1 });
    expect(violations).toMatchObject([{ rule: 'Unique' }]);
  });
});

describe('a simulated node', () => {
  test('replies with its handler’s value, or with an error code that marks a failure as definite or indefinite', async () => {
    const errors = [22, 0, 13, 999].map((code) => new RpcError(code, 'no'));
    const report = await runAskWorkload((node) => {
      let requestCount = 0;
      node.on('ask', ({ key, value }) => {
        const error = [...errors, new Error('no'), undefined][requestCount++ % 6];
        if (error !== undefined) throw error;
        return { value: [key, value, node.id, node.peers.length] };
      });
    });
    const completions = report.history.filter(({ type }) => type !== 'invoke');
    expect(new Set(completions.map(({ type }) => type))).toEqual(new Set(['ok', 'fail', 'info']));
    const { ok, fail, info } = report.operations;
    expect([fail / ok, info / ok].map(Math.round)).toEqual([1, 4]);
    expect(completions.find(({ type }) => type === 'ok')?.value).toEqual([
      'k',
      7,
      expect.stringMatching(/^n[123]$/),
      2,
    ]);
  });

  test('sends RPCs to other nodes and to itself, and gets error code 0 on a timeout', async () => {
    const report = await runAskWorkload((node) => {
      node.on('name', async () => {
        if (node.id === 'n3') await node.sleep(500);
        return { value: node.id };
      });
      node.on('ask', async () => {
        const names = node.ids.map(async (id) => (await node.rpc(id, { type: 'name' }, 20))['value']);
        return {
          value: (await Promise.allSettled(names)).map((name) => ('value' in name ? name.value : name.reason.code)),
        };
      });
    });
    expect(report.operations).toMatchObject({ fail: 0, info: 0 });
    const values = report.history.filter(({ type }) => type === 'ok').map(({ value }) => JSON.stringify(value));
    expect(new Set(values)).toEqual(new Set(['["n1","n2",0]']));
  });

  test('can redirect a client to another node', async () => {
    const program: NodeProgram = (node) =>
      node.on('ask', () => {
        if (node.id !== 'n2') throw new RpcError(11, 'n2 leads', 'n2');
        return {};
      });
    const { ok, fail } = (await runAskWorkload(program)).operations;
    expect(ok).toBeGreaterThan(1_000);
    expect(fail).toBe(0);
  });

  test('keeps only saved state across a crash, and its earlier incarnations never act again', async () => {
    const actions: { readonly node: string; readonly startIndex: number; readonly incarnation: number }[] = [];
    let startCount = 0;
    await runAskWorkload((node) => {
      const startIndex = ++startCount;
      const incarnation = Number(node.stored['life'] ?? 0) + 1;
      node.on('ask', () => ({}));
      void (async () => {
        await node.save('life', incarnation);
        for (;;) {
          await node.sleep(5);
          actions.push({ node: node.id, startIndex, incarnation });
        }
      })();
    }, crash());
    expect(startCount).toBeGreaterThan(6);
    for (const id of ['n1', 'n2', 'n3']) {
      const nodeActions = actions.filter(({ node }) => node === id);
      expect(nodeActions.map(({ startIndex }) => startIndex)).toEqual(
        nodeActions.map(({ startIndex }) => startIndex).toSorted((a, b) => a - b),
      );
      // A node saves its incarnation number before it acts, so the number is higher after each restart.
      const incarnations = [
        ...new Map(nodeActions.map(({ startIndex, incarnation }) => [startIndex, incarnation])).values(),
      ];
      expect(incarnations.length).toBeGreaterThan(1);
      expect(incarnations).toEqual([...new Set(incarnations)].toSorted((a, b) => a - b));
    }
  });

  test.each<[string, (node: Node) => Promise<never>]>([
    ['a handler throws', () => Promise.reject(new TypeError('oops'))],
    [
      'nobody handles a rejected promise',
      () => {
        void Promise.reject(new TypeError('oops'));
        return new Promise(() => {});
      },
    ],
    [
      'a timer callback throws',
      () => {
        setTimeout(() => {
          throw new TypeError('oops');
        }, 1);
        return new Promise(() => {});
      },
    ],
  ])('violates "No crash" if %s', async (_what, failingHandler) => {
    const { violation, simulatedUs } = await runAskWorkload((node) => node.on('ask', () => failingHandler(node)));
    expect(violation?.rule).toBe('No crash');
    expect(violation?.sentence).toMatch(/^member \d: TypeError: oops/);
    expect(simulatedUs).toBeLessThan(50_000);
  });

  test('gets virtual timers, clocks and randomness as globals, while the test keeps the real ones', async () => {
    const observations: unknown[] = [];
    const program: NodeProgram = (node) =>
      node.on('ask', async () => {
        const [start, startMs, startHrtime] = [new Date(), performance.now(), process.hrtime()];
        await wait(1_000);
        await promisify(setTimeout)(500);
        await scheduler.wait(250);
        await new Promise((resolve) => AbortSignal.timeout(250).addEventListener('abort', resolve));
        const elapsed = [performance.now() - startMs, process.hrtime(startHrtime)[0]];
        const [hash] = new Uint8Array(await crypto.subtle.digest('SHA-256', Buffer.from('a')));
        const random = [
          Math.random(),
          randomUUID(),
          Reflect.apply(Reflect.get(nodeCrypto, 'randomUUIDv7'), null, []),
          Temporal.Now.instant().toString(),
          Temporal.Now.plainDateTimeISO('UTC').toString(),
          await promisify(randomInt)(99),
          await promisify(randomFill)(Buffer.alloc(4)),
        ];
        observations.push([start.getUTCFullYear(), ...elapsed, hash, Date.now(), process.uptime(), ...random]);
        return {};
      });
    const startedAtMs = Date.now();
    await runAskWorkload(program);
    const firstRunObservations = observations.splice(0);
    await runAskWorkload(program);
    expect(firstRunObservations.length).toBeGreaterThan(0);
    expect(observations).toEqual(firstRunObservations);
    expect((firstRunObservations[0] as unknown[]).slice(0, 4)).toEqual([2024, expect.closeTo(2_000, -1), 2, 0xca]);
    expect(Date.now() - startedAtMs).toBeLessThan(60_000);
    expect([new Date() instanceof Date, new Date().constructor]).toEqual([true, Date]);
  });

  test('cannot use files, and awaiting real I/O ends the run with an explanatory error', async () => {
    const { violation } = await runAskWorkload((node) =>
      node.on('ask', async () => ({ value: (await readFile('/dev/null')).length })),
    );
    expect(violation?.sentence).toContain('fs/promises.readFile is not simulated');
    const runWithZlib = runAskWorkload((node) =>
      node.on('ask', async () => {
        await promisify(deflate)(Buffer.alloc(1_000));
        return {};
      }),
    );
    await expect(runWithZlib).rejects.toThrow(/something real/);
  });

  test('cannot use util.debounce, whose timer is a real one', async () => {
    const { violation } = await runAskWorkload((node) =>
      node.on(
        'ask',
        Reflect.get(util, 'debounce')(() => ({}), 10),
      ),
    );
    expect(violation?.sentence).toContain('node:util.debounce is not simulated');
  });

  test('cannot send to a node that does not exist', async () => {
    const { violation } = await runAskWorkload((node) => node.on('ask', (body) => node.rpc('lin-kv', body)));
    expect(violation?.sentence).toContain('there is no node lin-kv: the simulator has n1, n2, n3');
  });

  test('exposes part of its state to invariants', async () => {
    const program: NodeProgram = (node) => {
      let count = 0;
      node.expose(() => ({ count }));
      node.on('ask', () => ({ value: ++count }));
    };
    const countBelowNine = {
      name: 'Few',
      holds: (states: readonly ({ count: number } | null)[]) =>
        states.every((state) => (state?.count ?? 0) < 9) || 'nine',
    };
    const replicas = nodes({ name: 'counting', members: 3, program, always: [countBelowNine] });
    expect((await record(scenario({ replicas }).workload(askWorkload), 1)).violation).toMatchObject({
      rule: 'Few',
      sentence: 'nine',
    });
  });
});
