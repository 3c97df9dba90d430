/** Random workflows, and what their handlers and clients have observed. Q14 to Q19 are invariants of `queue/SPEC.md`. */
import { isDeepStrictEqual } from 'node:util';
import type { Invariant, Simulation, TraceSubject } from '../simulation.ts';

export type Action =
  | { readonly type: 'step'; readonly ms: number; readonly isTransaction: boolean }
  | { readonly type: 'sleep'; readonly ms: number }
  | { readonly type: 'receive'; readonly timeoutMs: number | undefined }
  | { readonly type: 'fanOut'; readonly children: readonly ModelFlow[] };

/** The actions of a stage start together and race. The next stage starts when all of them have ended. */
export type Stage = readonly Action[];

/** A lost wake-up is not hidden by this timeout, because no run lasts that long. */
const LONG_TIMEOUT_MS = 3_600_000;

export class ModelFlow implements TraceSubject {
  readonly serial: number;
  readonly group: { readonly key: string } | null;
  readonly stages: readonly Stage[];
  readonly isInSecondQueue: boolean;
  /** The id under which a handler has seen the job. */
  id: string | undefined;
  /** The first value that a handler got under each name, including the winners of races. */
  readonly decisions = new Map<string, unknown>();
  /** The earliest wall-clock time at which any worker called each wait. */
  readonly firstCallsMs = new Map<string, number>();
  /** What `send` has answered for each message's value. */
  readonly answers = new Map<string, { readonly name: string; readonly isAccepted: boolean }>();
  mayBeCancelled = false;
  mayHaveFailed = false;
  readonly #simulation: Simulation;

  /** Adds itself and its descendants to `flows`. */
  constructor(simulation: Simulation, flows: ModelFlow[], depth: number) {
    const { random } = simulation;
    this.#simulation = simulation;
    this.serial = flows.push(this) - 1;
    // A child with the key of an ancestor would deadlock.
    this.group = random.chance(0.25) ? { key: `depth ${depth}, team ${random.between(0, 1)}` } : null;
    this.isInSecondQueue = depth > 0 && random.chance(0.5);
    const createAction = (): Action => {
      const type = random.pick<Action['type']>([
        'step',
        'sleep',
        depth === 0 ? 'receive' : 'step',
        depth < 2 ? 'fanOut' : 'sleep',
      ]);
      if (type === 'step') return { type, ms: random.pick([0, 20, 600]), isTransaction: random.chance(0.4) };
      if (type === 'sleep') return { type, ms: random.pick([0, 300, 1_500]) };
      if (type === 'receive') return { type, timeoutMs: random.pick([undefined, 500, 2_000, LONG_TIMEOUT_MS]) };
      const length = random.between(0, 3 - depth);
      return { type, children: Array.from({ length }, () => new ModelFlow(simulation, flows, depth + 1)) };
    };
    const createStage = (): Stage => Array.from({ length: random.pick([1, 1, 2, 3]) }, createAction);
    this.stages = Array.from({ length: random.between(depth === 0 ? 1 : 0, 3 - depth) }, createStage);
  }

  get messageNames(): string[] {
    return this.stages.flatMap((stage, stageIndex) =>
      stage.flatMap(({ type }, index) => (type === 'receive' ? toActionName(stageIndex, index) : [])),
    );
  }

  /** What the handler returns. It is complete once the handler has run to its end. */
  get result(): unknown {
    return { serial: this.serial, messages: this.messageNames.map((name) => this.decisions.get(name) ?? null) };
  }

  decide(name: string, value: unknown): void {
    if (this.decisions.has(name)) this.expectEqual('Q14', `"${name}" in a replay`, value, this.decisions.get(name));
    else this.decisions.set(name, value);
  }

  /** Call it when the job has completed, and all calls of `send` have been answered. */
  checkMessages(): void {
    for (const [value, { name, isAccepted }] of this.answers) {
      const received = this.decisions.get(name);
      if (isAccepted !== (received === value))
        this.report('Q17', `received ${JSON.stringify(received)}, but send of "${value}" has answered ${isAccepted}`);
    }
  }

  expectEqual(invariant: Invariant, subject: string, actual: unknown, expected: unknown): void {
    if (!isDeepStrictEqual(actual, expected))
      this.report(invariant, `gets ${JSON.stringify(actual)} as ${subject}, instead of ${JSON.stringify(expected)}`);
  }

  log(text: string): void {
    this.#simulation.log(`workflow ${this.serial} ${text}`, this);
  }

  report(invariant: Invariant, problem: string): void {
    this.#simulation.reportViolation(invariant, `The workflow ${this.serial} ${problem}.`, this);
  }
}

export function toActionName(stageIndex: number, index: number): string {
  return `${stageIndex}.${index}`;
}
