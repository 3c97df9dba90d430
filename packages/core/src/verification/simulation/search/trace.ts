/**
 * A trace records the decisions of a run as JSON. It lists client operations and faults with their virtual times, and
 * the frames affected by network faults. Frames that are not listed are delivered normally.
 *
 * A frame is identified as "the nth frame of this kind from A to B since time T". This keeps a trace playable when
 * unrelated code changes.
 */

import { FAULTS, type Fault } from '../faults/index.ts';
import type { ProtocolTypes, ViolationDetails } from '../protocol.ts';
import type { Simulation } from '../simulation.ts';
import type { ScriptedOperation } from '../workloads/index.ts';
import type { FrameOverride } from '../world/frame-names.ts';
import { RandomStreams, STREAM_IDS } from '../world/random-streams.ts';

/**
 * The format versions that can be read. Version 2 added `complete` and `sinceUs`, which a version 1 reader would
 * ignore. Version 3 added `edition`. Apart from these fields, the versions are identical.
 */
export const TRACE_VERSIONS = [1, 2, 3] as const;

/** A step of a trace: a client's operation or a fault. */
export type ScriptStep =
  | { readonly atUs: number; readonly do: 'operation'; readonly operation: ScriptedOperation }
  | { readonly atUs: number; readonly do: 'fault'; readonly fault: Fault };

/** What happened to one frame. */
export interface TracedFrame extends Omit<FrameOverride, 'kind'> {
  readonly kind: string;
}

/** A recorded run: its client operations, faults and affected frames. */
export interface Trace {
  readonly polder: 'trace';
  readonly version: (typeof TRACE_VERSIONS)[number];
  /** Name of the scenario in which the trace was recorded. */
  readonly scenario: string;
  /** Whether the scenario came from a user's file. Its name alone may equal that of a built-in one. Default: false. */
  readonly ownScenario?: boolean;
  /** The scenario's version at recording time. It determines which cluster setup a seed produces. Default: 1. */
  readonly edition?: number;
  /** The seed for all randomness that is not in the trace, such as timeouts and normal latencies. */
  readonly seed: number;
  readonly members: number;
  /** The length of the fault phase, in microseconds. */
  readonly troubleUs: number;
  /**
   * Whether the script contains every operation of the run, so that the run does not depend on the workload. If false,
   * clients continue with the workload after `troubleUs`, and the members must make progress. Default: false.
   */
  readonly complete?: boolean;
  /** The client operations and faults, with their times. */
  readonly script: readonly ScriptStep[];
  readonly frames: readonly TracedFrame[];
  /** The violation that the trace shows, or null. */
  readonly violation: TracedViolation | null;
  /** Hashes of the run, up to the violation. They show whether a replay still behaves the same. */
  readonly hashes: readonly number[];
}

/** A violated invariant, with the virtual time at which it was detected. */
export interface TracedViolation {
  /** The name of the invariant. */
  readonly rule: string;
  /** A message that describes the violation. */
  readonly sentence: string;
  readonly atUs: number;
  readonly details?: ViolationDetails;
}

/** What a run records for its trace. */
interface Recording extends Pick<Trace, 'script' | 'violation' | 'hashes'> {
  /** Whether the script contains every step so far. True while the script is still being recorded. */
  readonly isRecordingScript: boolean;
  readonly frames: readonly FrameOverride[];
  /** When the run began to wait for a property with `skipUs`, or null. A fault phase cannot skip, so it ends there. */
  readonly skippingSinceUs?: number | null;
}

/** Builds the trace of a run. `parameters` come from the scenario or from the replayed trace. */
export function buildTrace<Types extends ProtocolTypes>(
  simulation: Simulation<Types>,
  { isRecordingScript: isScriptComplete, frames, script, violation, hashes, skippingSinceUs }: Recording,
  parameters: Pick<Trace, 'scenario' | 'edition' | 'troubleUs' | 'complete'>,
): Trace {
  const { edition = 1 } = parameters;
  const kinds = simulation.protocol.frameKinds;
  return {
    polder: 'trace',
    version: edition === 1 ? 2 : 3,
    scenario: parameters.scenario,
    ...(edition === 1 ? {} : { edition }),
    seed: simulation.seed,
    members: simulation.size,
    troubleUs: isScriptComplete ? (skippingSinceUs ?? simulation.nowUs) + 1 : parameters.troubleUs,
    complete: isScriptComplete || parameters.complete === true,
    violation,
    hashes,
    script,
    frames: frames.map(({ from, to, kind, ...frame }) => ({ from, to, kind: kinds[kind] ?? '', ...frame })),
  };
}

/**
 * Each gap between steps is scaled by a factor of 0.5 to 2. Up to 100 µs is then added, so that gaps of zero vary too.
 */
const SCALE_PERMILLE = { min: 500, max: 2_000 } as const;
const MAX_JITTER_US = 100;

/**
 * Generates `count` variations of a trace: the same steps and frames with jittered timing. A violation often depends on
 * exact timing. After a code change shifts that timing, the unchanged trace would wrongly suggest that the bug is
 * fixed. Traces that damage disks get no variations, because a cluster survives disk damage only at certain moments.
 */
export function* generateVariations(trace: Trace, count: number): Generator<Trace, void> {
  if (trace.script.some((step) => step.do === 'fault' && FAULTS[step.fault.type].costs === 'damage')) return;
  const random = new RandomStreams(1);
  const scaleRandomly = (us: number): number => {
    const factor = SCALE_PERMILLE.min + random.nextInt(STREAM_IDS.plan, 0, SCALE_PERMILLE.max - SCALE_PERMILLE.min);
    return Math.round((us * factor) / 1_000);
  };
  const originalTimes = [...new Set([0, ...trace.script.map(({ atUs }) => atUs), trace.troubleUs])].sort(
    (a, b) => a - b,
  );
  for (let i = 0; i < count; i++) {
    const jitteredTimes = new Map<number, number>();
    let [previousUs, nowUs] = [0, 0];
    for (const atUs of originalTimes) {
      nowUs += scaleRandomly(atUs - previousUs) + random.nextInt(STREAM_IDS.plan, 1, MAX_JITTER_US);
      jitteredTimes.set(atUs, nowUs);
      previousUs = atUs;
    }
    const mapTime = (us: number): number => {
      const precedingStepUs = originalTimes.findLast((atUs) => atUs <= us) ?? 0;
      return (jitteredTimes.get(precedingStepUs) ?? 0) + us - precedingStepUs;
    };
    yield {
      ...trace,
      troubleUs: mapTime(trace.troubleUs),
      script: trace.script.map((step) => ({ ...step, atUs: mapTime(step.atUs) })),
      frames: trace.frames.map(({ sinceUs = 0, delaysUs, ...frame }) => {
        return { ...frame, sinceUs: mapTime(sinceUs), delaysUs: delaysUs.map(scaleRandomly) };
      }),
    };
  }
}
