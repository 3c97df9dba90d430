import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { generalRaft } from '@polder/core/protocols/internal';
import {
  causalSlice,
  check,
  directWorkload,
  type ProtocolTypes,
  type Run,
  StoryRecorder,
  scenario,
} from '@polder/core/simulation';
import { describe, expect, test } from 'vitest';
import { createBookingScenario, createTicketShop } from '../../test/runner/ticket-shop.ts';
import type { NodeProgram } from '../maelstrom/index.ts';
import { nodes } from '../runtime/nodes.ts';
import { play, record, replay, run, shrink } from './run.ts';

const buggyShop = createBookingScenario(createTicketShop(true));
const correctShop = createBookingScenario(createTicketShop(false));

describe('asynchronous members', () => {
  test('a correct program passes all seeds, and a check-then-act race across an await is caught', async () => {
    const correctReport = await run(correctShop, { seeds: 20 });
    expect(correctReport.violations).toEqual([]);
    expect(correctReport.operations.ok).toBeGreaterThan(500);
    const buggyReport = await run(buggyShop, { seeds: 20, onSeed: ({ violation }) => violation === null });
    expect(buggyReport.violations).toMatchObject([{ rule: 'Once' }]);
  });

  test('a seed gives the same run, in the same process and in a new one', async () => {
    const hashes = [(await record(correctShop, 7)).hash, (await record(correctShop, 7)).hash];
    const quotePath = (name: string): string => JSON.stringify(fileURLToPath(new URL(name, import.meta.url)));
    const program = `
      import { record } from ${quotePath('./run.ts')};
      import { createBookingScenario, createTicketShop } from ${quotePath('../../test/runner/ticket-shop.ts')};
      process.stdout.write((await record(createBookingScenario(createTicketShop(false)), 7)).hash);
    `;
    const flags = ['--input-type=module', '-e'];
    const child = spawnSync(process.execPath, [...flags, program], { encoding: 'utf8' });
    expect(child.stderr).toBe('');
    expect([...hashes, child.stdout]).toEqual(Array(3).fill(hashes[0]));
  });

  test('a recorded run and its shrunk trace can be replayed', async () => {
    const { trace, hash, violation } = await record(buggyShop, 1);
    if (trace === null) throw new Error('Expected the recorded run to have a trace.');
    expect(await replay(buggyShop, trace)).toMatchObject({ hash, violation });
    const shrunk = await shrink(buggyShop, trace);
    expect(shrunk.trace.script.length).toBeLessThan(8);
    expect((await replay(buggyShop, shrunk.trace)).violation).toEqual(shrunk.trace.violation);
    expect((await replay(correctShop, shrunk.trace)).violation).toBeNull();
  });

  test('reports nondeterminism if a variable is shared between runs', async () => {
    let ticketsSold = 0;
    const sharedStateShop = createBookingScenario((node) => {
      node.on('book', async () => {
        await node.sleep(++ticketsSold % 7);
        return { value: ticketsSold };
      });
    });
    const { violations } = await run(sharedStateShop, { seeds: 1 });
    expect(violations.find(({ ofScenario }) => ofScenario)).toMatchObject({ rule: 'Determinism', seed: 1 });
  });

  test('if a member exposes no state, the failure report includes all of its earlier events', async () => {
    const counter: NodeProgram = (node) => {
      let notes = 0;
      node.on('note', () => ({ value: ++notes }));
      node.on('add', () => {
        node.send('n1', { type: 'note' });
        return {};
      });
      node.on('read', () => ({ value: notes }));
    };
    const underFourNotesCheck = check('Few', (history) => {
      const hasFourNotes = history.some(({ f, type, value }) => f === 'read' && type === 'ok' && Number(value) >= 4);
      return hasFourNotes ? { result: 'invalid', sentence: 'there are four notes' } : { result: 'valid', sentence: '' };
    });
    const countingScenario = scenario({
      replicas: nodes({ name: 'notes', members: 2, program: counter }),
      faultPhaseUs: 100_000,
    })
      .workload(
        directWorkload('notes', 'none', ({ draw }) => ({
          f: draw(2) === 0 ? 'add' : 'read',
          key: '',
          value: null,
        })),
      )
      .check(underFourNotesCheck);
    let recorder: StoryRecorder<ProtocolTypes> | null = null;
    const onBegin = (startedRun: unknown): void =>
      void (recorder = new StoryRecorder(startedRun as Run<ProtocolTypes>));
    expect((await play(countingScenario, 1, { onBegin })).violation?.rule).toBe('Few');
    const storyRecorder = recorder as unknown as StoryRecorder<ProtocolTypes>;
    storyRecorder.observe();
    const kinds = causalSlice(storyRecorder.steps).flatMap(({ event }) =>
      event.type === 'received' ? event.message.kind : [],
    );
    expect(kinds.filter((kind) => kind === 'note').length).toBeGreaterThan(1);
  });

  test('concurrent calls to record() do not affect each other', async () => {
    const [a, b, repeatOfA] = [record(correctShop, 3), record(correctShop, 4), record(correctShop, 3)];
    expect((await a).hash).toBe((await repeatOfA).hash);
    expect((await b).hash).not.toBe((await a).hash);
  });

  test.each(['run', 'record', 'timeline', 'explore'] as const)(
    'the synchronous method %s rejects asynchronous members, and names the alternative',
    (method) => {
      const argumentByMethod = { run: { seeds: 1 }, record: 1, timeline: 1, explore: {} };
      const call = (): unknown => (correctShop[method] as (argument: unknown) => unknown)(argumentByMethod[method]);
      expect(call).toThrow('await run(scenario, { seeds })');
    },
  );
});

test("for a synchronous scenario, `run` and `record` match the scenario's own methods", async () => {
  const raft = generalRaft();
  const recorded = await record(raft, 2);
  expect(recorded).toEqual(raft.record(2));
  expect(await run(raft, { seeds: 1, from: 2 })).toEqual(raft.run({ seeds: 1, from: 2 }));
});
