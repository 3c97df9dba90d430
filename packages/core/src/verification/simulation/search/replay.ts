/** Replays a trace, and reports the parts of it that did not happen. */
import type { ByteReader, ByteWriter } from '../../../base/bytes.ts';
import { PolderError } from '../../../base/error.ts';
import type { Fault } from '../faults/index.ts';
import { UNSEEN_POINT } from '../faults/named-crash-points.ts';
import type { ProtocolTypes } from '../protocol.ts';
import type { Simulation } from '../simulation.ts';
import type { Actor } from '../simulation-types.ts';
import type { ClientOperation, Workload } from '../workloads/index.ts';
import type { FrameOutcome, PlannedFrames } from '../world/frame-names.ts';
import { RandomStreams, STREAM_IDS } from '../world/random-streams.ts';
import type { ScriptStep, Trace, TracedFrame } from './trace.ts';

/**
 * Replays a trace: performs its script (faults and client operations) at the recorded times, and delivers its network
 * frames as recorded.
 */
export class TracePlayer<Types extends ProtocolTypes> implements Actor<Types['outcome']> {
  readonly #simulation: Simulation<Types>;
  readonly #trace: Trace;
  readonly #performStep: (step: ScriptStep) => void;
  readonly #actorId: number;
  readonly #plannedFrames: Pick<PlannedFrames, 'fates'>;
  #ineffectiveFaultMessages: readonly string[] = [];

  constructor(simulation: Simulation<Types>, trace: Trace, performStep: (step: ScriptStep) => void) {
    this.#simulation = simulation;
    this.#trace = trace;
    this.#performStep = performStep;
    const kinds = simulation.protocol.frameKinds;
    const frames = trace.frames.map(({ kind, ...frame }) => ({ ...frame, kind: kinds.indexOf(kind) }));
    this.#plannedFrames = simulation.network.playBack(frames.filter(({ kind }) => kind >= 0));
    this.#actorId = simulation.attach(this);
    this.#scheduleStep(0);
  }

  /** Describes the frames, faults and operations of the trace that did not happen. Call this when the run is over. */
  describeMismatches(workload: Workload<Types['request']> | null): string[] {
    const { frameKinds } = this.#simulation.protocol;
    const missingFrameMessages = describeMissingFrames(this.#trace.frames, frameKinds, this.#plannedFrames.fates);
    return [
      ...missingFrameMessages,
      ...this.#ineffectiveFaultMessages,
      ...this.#describeUnreachedPoints(),
      ...describeUnknownOperations(this.#trace, workload),
    ];
  }

  #describeUnreachedPoints(): string[] {
    const points = this.#trace.script.flatMap((step) =>
      step.do === 'fault' && step.fault.type === 'crashAtPoint' ? step.fault.point : [],
    );
    return [...new Set(points)]
      .filter((point) => point !== UNSEEN_POINT && !this.#simulation.namedCrashPoints.wasPassed(point))
      .map((point) => `No member crashed after ${point}, because none got there.`);
  }

  onTimer(token: number): void {
    const step = this.#trace.script[token];
    if (step !== undefined) this.#play(step);
    this.#scheduleStep(token + 1);
  }

  onOutcome(): void {}

  /**
   * Saves everything except the position in the script. That position is the token of the pending timer, which the
   * event queue saves.
   */
  save(writer: ByteWriter): void {
    writer.string(JSON.stringify(this.#ineffectiveFaultMessages));
  }

  load(reader: ByteReader): void {
    this.#ineffectiveFaultMessages = JSON.parse(reader.string());
  }

  #play(step: ScriptStep): void {
    const noEffectReason = step.do === 'fault' ? explainNoEffect(this.#simulation, step.fault) : null;
    if (noEffectReason !== null) this.#ineffectiveFaultMessages = [...this.#ineffectiveFaultMessages, noEffectReason];
    this.#performStep(step);
  }

  #scheduleStep(stepIndex: number): void {
    const step = this.#trace.script[stepIndex];
    if (step !== undefined) this.#simulation.timer(this.#actorId, step.atUs, stepIndex);
  }
}

/** Throws `TraceDoesNotFit` if the trace names a member or client that does not exist. */
export function checkTraceFits(
  { script }: Trace,
  scenario: string,
  available: { readonly members: number; readonly clients: number },
): void {
  for (const step of script) {
    const target = step.do === 'operation' ? step.operation : step.fault;
    const isUnknownMember = 'member' in target && (target.member < 1 || target.member > available.members);
    const isUnknownClient = step.do === 'operation' && step.operation.client >= available.clients;
    if (!isUnknownMember && !isUnknownClient) continue;
    const subject = isUnknownMember ? `member ${target.member}` : 'a client';
    const message = `the trace names ${subject} that scenario "${scenario}" does not have`;
    throw new PolderError('TraceDoesNotFit', `${message}: replay it with the scenario that it was made with`);
  }
}

/** How many operations are sampled from a workload before an operation name counts as unknown. */
const MAX_SAMPLES = 10_000;

/**
 * Returns an explanation if a fault cannot damage its file because the file is too short, and null otherwise. Other
 * faults are never reported, even if earlier steps of the script make them redundant.
 */
export function explainNoEffect<Types extends ProtocolTypes>(
  simulation: Simulation<Types>,
  fault: Fault,
): string | null {
  if (fault.type !== 'rot' && fault.type !== 'truncate') return null;
  const { member, file } = fault;
  const bytes = simulation.member(member).world.files.durableSizes().get(file) ?? 0;
  if (bytes > (fault.type === 'rot' ? fault.offset : 0)) return null;
  return `The file "${file}" of member ${member} was not damaged, because it had only ${bytes} bytes.`;
}

/**
 * Describes the trace's frames that were not sent in the replay. `outcomes` has one entry per frame, except for frames
 * whose kind is unknown to the protocol.
 */
export function describeMissingFrames(
  frames: readonly TracedFrame[],
  kinds: readonly string[],
  outcomes: readonly FrameOutcome[],
): string[] {
  const unknownKinds = new Set(frames.map(({ kind }) => kind).filter((kind) => !kinds.includes(kind)));
  const missingFrameMessages = frames
    .filter(({ kind }) => !unknownKinds.has(kind))
    .flatMap(({ from, to, kind, nth, sinceUs = 0 }, i) => {
      const frame = `"${kind}" number ${nth + 1}${sinceUs === 0 ? '' : ` after ${sinceUs / 1_000} ms`}`;
      if (outcomes[i] === 'cut') return [`The link from member ${from} to ${to} was cut when ${frame} was sent.`];
      return outcomes[i] === 'missing' ? [`Member ${from} did not send ${frame} to member ${to}.`] : [];
    });
  return [
    ...[...unknownKinds].map((kind) => `The protocol has no message "${kind}". It has ${quoteList(kinds)}.`),
    ...missingFrameMessages,
  ];
}

/** Describes the operations of the trace that this workload never generates. */
export function describeUnknownOperations<Request>({ script }: Trace, workload: Workload<Request> | null): string[] {
  const names = new Set(script.flatMap((step) => (step.do === 'operation' ? [step.operation.f] : [])));
  if (names.size === 0) return [];
  if (workload === null) return [`The scenario has no workload, so no client did ${quoteList([...names])}.`];
  const generatedNames = sampleOperationNames(workload, names);
  if (generatedNames === null) return [];
  return [...names]
    .filter((name) => !generatedNames.has(name))
    .map(
      (name) => `The workload "${workload.name}" has no operation "${name}". It has ${quoteList([...generatedNames])}.`,
    );
}

/**
 * Generates operations from the workload until all `wantedNames` have occurred. It acts as a single client, and assumes
 * that every operation succeeds. Returns the names that occurred, or null if the workload cannot be sampled this way.
 */
function sampleOperationNames<Request>(
  workload: Workload<Request>,
  wantedNames: ReadonlySet<string>,
): Set<string> | null {
  const random = new RandomStreams(1);
  const lastOperationByKey = new Map<string, ClientOperation>();
  const names = new Set<string>();
  let lastOperation: ClientOperation | null = null;
  let lastUniqueValue = 0;
  for (let i = 0; i < MAX_SAMPLES && [...wantedNames].some((name) => !names.has(name)); i++) {
    try {
      lastOperation = workload.begin({
        draw: (bound) => random.nextInt(STREAM_IDS.client, 0, bound),
        fresh: () => ++lastUniqueValue,
        known: (key) => lastOperationByKey.get(key) ?? null,
        last: () => lastOperation,
      });
    } catch {
      // The workload needs real responses from the protocol.
      return null;
    }
    lastOperationByKey.set(lastOperation.key, lastOperation);
    names.add(lastOperation.f);
  }
  return names;
}

function quoteList(names: readonly string[]): string {
  return names.map((name) => `"${name}"`).join(', ');
}
