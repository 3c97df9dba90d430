/** Replays a trace, and reports the parts of it that did not happen. */
import type { ByteReader, ByteWriter } from '../../../base/bytes.ts';
import { PolderError } from '../../../base/error.ts';
import type { Fault } from '../faults/index.ts';
import type { ProtocolTypes } from '../protocol.ts';
import type { Actor, Simulation } from '../simulation.ts';
import type { Intent, Workload } from '../workloads/index.ts';
import type { FrameFate, PlannedFrames } from '../world/frame-names.ts';
import { CONCERN, RandomStreams } from '../world/random-streams.ts';
import type { ScriptStep, Trace, TracedFrame } from './trace.ts';

/** Replays a trace: lets its steps happen at their times, and its frames arrive as they did. */
export class Script<Types extends ProtocolTypes> implements Actor<Types['outcome']> {
  readonly #simulation: Simulation<Types>;
  readonly #trace: Trace;
  readonly #perform: (step: ScriptStep) => void;
  readonly #owner: number;
  readonly #frames: Pick<PlannedFrames, 'fates'>;
  #missedFaults: readonly string[] = [];

  constructor(simulation: Simulation<Types>, trace: Trace, perform: (step: ScriptStep) => void) {
    this.#simulation = simulation;
    this.#trace = trace;
    this.#perform = perform;
    const kinds = simulation.protocol.frameKinds;
    const frames = trace.frames.map(({ kind, ...frame }) => ({ ...frame, kind: kinds.indexOf(kind) }));
    this.#frames = simulation.network.playBack(frames.filter(({ kind }) => kind >= 0));
    this.#owner = simulation.attach(this);
    this.#await(0);
  }

  /** Says which frames, faults and operations of the trace did not happen. Call it when the run is over. */
  unplayed(workload: Workload<Types['request']> | null): string[] {
    const { frameKinds } = this.#simulation.protocol;
    const frames = missingFrames(this.#trace.frames, frameKinds, this.#frames.fates);
    return [...frames, ...this.#missedFaults, ...unknownOperations(this.#trace, workload)];
  }

  onTimer(token: number): void {
    const step = this.#trace.script[token];
    if (step !== undefined) this.#play(step);
    this.#await(token + 1);
  }

  onOutcome(): void {}

  /** Its position needs no saving: it is the token of its timer, which the event queue saves. */
  save(writer: ByteWriter): void {
    writer.string(JSON.stringify(this.#missedFaults));
  }

  load(reader: ByteReader): void {
    this.#missedFaults = JSON.parse(reader.string());
  }

  #play(step: ScriptStep): void {
    const missed = step.do === 'fault' ? missOf(this.#simulation, step.fault) : null;
    if (missed !== null) this.#missedFaults = [...this.#missedFaults, missed];
    this.#perform(step);
  }

  #await(token: number): void {
    const step = this.#trace.script[token];
    if (step !== undefined) this.#simulation.timer(this.#owner, step.atUs, token);
  }
}

/** Throws `TraceDoesNotFit` if the trace names a member or client that does not exist. */
export function checkFit(
  { script }: Trace,
  scenario: string,
  there: { readonly members: number; readonly clients: number },
): void {
  for (const step of script) {
    const of = step.do === 'operation' ? step.operation : step.fault;
    const stranger = 'member' in of && (of.member < 1 || of.member > there.members);
    const client = step.do === 'operation' && step.operation.client >= there.clients;
    if (!stranger && !client) continue;
    const who = stranger ? `member ${of.member}` : 'a client';
    const message = `the trace names ${who} that scenario "${scenario}" does not have`;
    throw new PolderError('TraceDoesNotFit', `${message}: replay it with the scenario that it was made with`);
  }
}

/** How many operations are sampled from a workload before a name counts as unknown. */
const DRAWS_MAX = 10_000;

/** Returns why a fault has no effect now, or null. Faults that the script itself makes redundant are not reported. */
export function missOf<Types extends ProtocolTypes>(simulation: Simulation<Types>, fault: Fault): string | null {
  if (fault.type !== 'rot' && fault.type !== 'truncate') return null;
  const { member, file } = fault;
  const bytes = simulation.member(member).world.files.durableSizes().get(file) ?? 0;
  if (bytes > (fault.type === 'rot' ? fault.offset : 0)) return null;
  return `The file "${file}" of member ${member} was not damaged, because it had only ${bytes} bytes.`;
}

/** Says which frames of the trace were not sent, given the fate of each frame whose kind the protocol has. */
export function missingFrames(
  frames: readonly TracedFrame[],
  kinds: readonly string[],
  fates: readonly FrameFate[],
): string[] {
  const unknown = new Set(frames.map(({ kind }) => kind).filter((kind) => !kinds.includes(kind)));
  const missing = frames
    .filter(({ kind }) => !unknown.has(kind))
    .flatMap(({ from, to, kind, nth, sinceUs = 0 }, i) => {
      const frame = `"${kind}" number ${nth + 1}${sinceUs === 0 ? '' : ` after ${sinceUs / 1_000} ms`}`;
      if (fates[i] === 'cut') return [`The link from member ${from} to ${to} was cut when ${frame} was sent.`];
      return fates[i] === 'missing' ? [`Member ${from} did not send ${frame} to member ${to}.`] : [];
    });
  return [...[...unknown].map((kind) => `The protocol has no message "${kind}". It has ${listed(kinds)}.`), ...missing];
}

/** Says which operations of the trace no client of this workload does. */
export function unknownOperations<Request>({ script }: Trace, workload: Workload<Request> | null): string[] {
  const names = new Set(script.flatMap((step) => (step.do === 'operation' ? [step.operation.f] : [])));
  if (names.size === 0) return [];
  if (workload === null) return [`The scenario has no workload, so no client did ${listed([...names])}.`];
  const known = namesOf(workload, names);
  if (known === null) return [];
  return [...names]
    .filter((name) => !known.has(name))
    .map((name) => `The workload "${workload.name}" has no operation "${name}". It has ${listed([...known])}.`);
}

/**
 * Samples the operations of one client that always succeeds, until all wanted names have occurred. Returns the names
 * that occurred, or null if the workload cannot be sampled like this.
 */
function namesOf<Request>(workload: Workload<Request>, wanted: ReadonlySet<string>): Set<string> | null {
  const random = new RandomStreams(1);
  const known = new Map<string, Intent>();
  const names = new Set<string>();
  let last: Intent | null = null;
  let fresh = 0;
  for (let i = 0; i < DRAWS_MAX && [...wanted].some((name) => !names.has(name)); i++) {
    try {
      last = workload.begin({
        draw: (bound) => random.below(CONCERN.client, 0, bound),
        fresh: () => ++fresh,
        known: (key) => known.get(key) ?? null,
        last: () => last,
      });
    } catch {
      // The workload needs real responses from the protocol.
      return null;
    }
    known.set(last.key, last);
    names.add(last.f);
  }
  return names;
}

function listed(names: readonly string[]): string {
  return names.map((name) => `"${name}"`).join(', ');
}
