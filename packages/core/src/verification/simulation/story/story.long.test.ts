import { describe, expect, it } from 'vitest';
import { checkLinearizable } from '../../checkers/index.ts';
import {
  type ClientOperation,
  causalSlice,
  directWorkload,
  formatStory,
  type Json,
  linearizable,
  type Participant,
  type ProtocolTypes,
  participants,
  Run,
  type RunOptions,
  type Scenario,
  type ScriptStep,
  type Self,
  StoryRecorder,
  type StoryStep,
  scenario,
  type Trace,
  type TracedFrame,
} from '../../index.ts';
import { generalPaxos } from '../../protocols/paxos/searches.ts';
import { generalPbft } from '../../protocols/pbft/index.ts';
import { generalRaft } from '../../protocols/raft/searches.ts';
import { generalRegisters } from '../../protocols/registers/searches.ts';

type Message = { readonly type: 'ask' | 'have'; readonly id: number; readonly f: string; readonly value: Json };

/**
 * A register stored at member 1, to which the other members forward their requests. The register has two bugs: it
 * acknowledges writes before they are durable, and it does not deduplicate requests.
 */
class Register implements Participant<Message> {
  state: { value: Json } = { value: null };
  readonly #self: Self<Message>;

  constructor(self: Self<Message>) {
    this.#self = self;
  }

  onStart(stored: Readonly<Record<string, Json>>): void {
    this.state.value = stored['value'] ?? null;
  }

  onOperation(id: number, { f, value }: ClientOperation): void {
    if (this.#self.member === 1) this.#self.ok(id, this.#apply(f, value));
    else this.#self.send(1, { type: 'ask', id, f, value });
  }

  onMessage(from: number, { type, id, f, value }: Message): void {
    if (type === 'ask') this.#self.send(from, { type: 'have', id, f, value: this.#apply(f, value) });
    else this.#self.ok(id, value);
  }

  #apply(f: string, value: Json): Json {
    if (f !== 'write') return this.state.value;
    this.state.value = value;
    this.#self.store('value', value);
    return value;
  }
}

const registerScenario = scenario({
  replicas: participants<Message>({
    name: 'register',
    members: 2,
    messages: ['ask', 'have'],
    create: (self) => new Register(self),
    leads: () => false,
  }),
})
  .workload(directWorkload('register', 'register', () => ({ f: 'read', key: 'x', value: null })))
  .check(linearizable());

function operationStep(atUs: number, client: number, member: number, f: string, value: Json): ScriptStep {
  return { atUs, do: 'operation', operation: { client, member, timeoutUs: 500_000, f, key: 'x', value } };
}

function createTrace(script: readonly ScriptStep[], frames: readonly TracedFrame[] = []): Trace {
  const header = { polder: 'trace', version: 1, scenario: 'register', seed: 1, members: 2 } as const;
  return { ...header, troubleUs: 60_000, violation: null, hashes: [], script, frames };
}

function recordStory<Types extends ProtocolTypes>({ spec }: Scenario<Types>, options: RunOptions, seed = 1) {
  const run = new Run(spec, seed, options);
  const recorder = new StoryRecorder(run);
  const report = run.play();
  recorder.observe();
  return { steps: recorder.steps, report };
}

const format = (steps: readonly StoryStep[]): string => formatStory(steps, { members: 2 });

describe('a story (the report of a failed run)', () => {
  it('follows a request to its response, via messages, state changes and disk writes', () => {
    const { steps } = recordStory(registerScenario, { trace: createTrace([operationStep(5_000, 0, 2, 'write', 7)]) });
    const invocationId = steps.findIndex(({ event }) => event.type === 'asked');
    const operationSteps = steps.filter((step) => step.asked === invocationId);
    expect(operationSteps.map(({ member, event }) => [member, event.type])).toEqual([
      [2, 'asked'],
      [2, 'sent'],
      [1, 'received'],
      [1, 'storing'],
      [1, 'sent'],
      [1, 'changed'],
      [2, 'received'],
      [2, 'answered'],
      [1, 'stored'],
    ]);
    expect(operationSteps[1]?.event).toMatchObject({
      to: 1,
      message: { kind: 'ask', content: { f: 'write', value: 7 } },
    });
    expect(operationSteps[5]?.event).toEqual({
      type: 'changed',
      changes: [{ field: 'value', before: null, after: 7 }],
    });
    expect(operationSteps[7]).toMatchObject({
      causes: [invocationId, operationSteps[6]?.id],
      event: { client: 0, value: 7 },
    });
  });

  it('shows the writes lost in a crash, and the messages that the crashed member missed', () => {
    const crash = { atUs: 5_020, do: 'fault', fault: { type: 'crash', member: 1, power: true } } as const;
    const script = [operationStep(5_000, 0, 1, 'write', 7), crash, operationStep(6_000, 1, 2, 'read', null)];
    const { steps } = recordStory(registerScenario, { trace: createTrace(script) });
    expect(steps.find(({ event }) => event.type === 'missed')).toMatchObject({ member: 1, event: { from: 2 } });
    const restartStep = steps.findLast(({ member, event }) => member === 1 && event.type === 'started');
    expect(restartStep?.event).toEqual({ type: 'started', stored: {}, lost: { value: 7 } });
  });

  it('can be sliced to the steps that led to the violation, which are enough to explain it', () => {
    const duplicatedFrame = { from: 2, to: 1, kind: 'ask', nth: 0, delaysUs: [300, 20_000] };
    const { steps, report } = recordStory(registerScenario, {
      trace: createTrace(
        [
          operationStep(1_000, 0, 2, 'write', 1),
          operationStep(9_000, 1, 1, 'read', null),
          operationStep(10_000, 1, 1, 'write', 2),
          operationStep(40_000, 2, 1, 'read', null),
        ],
        [duplicatedFrame],
      ),
    });
    expect(checkLinearizable(report.history).result).toBe('invalid');
    const slice = causalSlice(steps);
    const operations = slice.flatMap(({ event }) => (event.type === 'asked' ? [event.operation] : []));
    expect(operations.map(({ f, value }) => [f, value])).toEqual([
      ['write', 1],
      ['write', 2],
      ['read', null],
    ]);
    const text = format(slice).replace(/\s+/g, ' ');
    expect(text).toContain(
      'sends ask {id: 1, f: write, value: 1} to member 1 (it arrives 2 times, after 300 µs and 20 ms)',
    );
    expect(text).toContain('Member 1 receives ask {id: 1, f: write, value: 1} from member 2, sent 20 ms earlier.');
    expect(text.match(/changes value from (nothing|1|2) to \d/g)).toEqual([
      'changes value from nothing to 1',
      'changes value from 1 to 2',
      'changes value from 2 to 1',
    ]);
    expect(text).toContain('Client p2 asks member 1: read x. Member 1 answers client p2: 1.');
    expect(text).toContain('This violates the invariant "Linearizability".');
  });

  it('wraps long lines, and escapes control characters in user data', () => {
    const maliciousValue = `\u001b[31m${'long '.repeat(100)}\u202e`;
    const { steps } = recordStory(registerScenario, {
      trace: createTrace([operationStep(5_000, 0, 2, 'write', maliciousValue)]),
    });
    const text = format(steps);
    expect(text).toContain('\\u{1b}[31m');
    expect(text).not.toContain('\u001b');
    expect(text).not.toContain('\u202e');
    expect(Math.max(...text.split('\n').map((line) => line.length))).toBeLessThanOrEqual(120);
  });

  it('omits the beginning of a long story, and collapses repeated steps', () => {
    const script = Array.from({ length: 60 }, (_, i) => operationStep(5_000 + i * 500, 0, 1, 'read', null));
    const text = format(recordStory(registerScenario, { trace: createTrace(script) }).steps);
    expect(text).toMatch(/Until here, \d+ more moments like those before\./);
  });

  it('keeps every fault of a long story', () => {
    const steps = Array.from({ length: 100 }, (_, id): StoryStep => {
      const event =
        id < 5
          ? ({ type: 'fault', fault: { type: 'pause', member: 1 } } as const)
          : ({ type: 'timer', name: 'x'.repeat(id) } as const);
      return { id, atUs: id, member: 1, causes: [], asked: -1, event };
    });
    expect(format(steps)).toMatch(/(?:Member 1 is paused.*?){5}earlier moments are left out/s);
  });
});

describe.each<[string, Scenario<ProtocolTypes>, string]>([
  ['Raft', generalRaft() as never, 'term'],
  ['Paxos', generalPaxos() as never, 'term'],
  ['PBFT', generalPbft() as never, 'executed'],
  ['registers', generalRegisters() as never, 'seen'],
])('the failure report (story) for %s', (_, { spec }, field) => {
  const shortScenario = {
    spec: { ...spec, options: { ...spec.options, faultPhaseUs: 300_000 } },
  } as Scenario<ProtocolTypes>;

  it('shows message contents and member states, and recording it does not affect the run', () => {
    const { steps, report } = recordStory(shortScenario, {}, 4);
    expect(report.hash).toBe(new Run(shortScenario.spec, 4).play().hash);
    const messages = steps.flatMap(({ event }) => (event.type === 'received' ? [event.message] : []));
    expect(messages.filter(({ content }) => content !== null).length).toBeGreaterThan(messages.length / 4);
    const changes = steps.flatMap(({ event }) => (event.type === 'changed' ? event.changes : []));
    expect(changes.some((change) => change.field.startsWith(field))).toBe(true);
    expect(steps.every(({ id, causes }) => causes.every((cause) => cause < id))).toBe(true);
  });
});
