/**
 * Checks the invariants of PBFT. Only the messages and executions of correct members are checked; faulty members may do
 * anything.
 */

import { text } from '../../../base/bytes.ts';
import { type FieldSerializer, SerializableState } from '../../../consensus/codecs.ts';
import { PBFT_MESSAGE_TYPES, type PbftMessage, type Reply, type Vote } from '../../../consensus/pbft/index.ts';
import type { PbftHostOptions, PbftHostStatus } from '../../../driver/pbft/host.ts';
import { jsonMap, jsonSet } from '../../simulation/json-codecs.ts';
import type { RunContext } from '../../simulation/protocol.ts';
import { decodeFrame } from './frames.ts';

type ExecutedBatch = Parameters<NonNullable<PbftHostOptions['onExecuted']>>[0];

/**
 * The events counted during a run. `lies` counts the messages that Byzantine members have tampered with, `answers` the
 * results that clients have accepted, and `transfers` the state transfers.
 */
const COUNTERS = ['executed', 'views', 'checkpoints', 'transfers', 'lies', 'answers', 'malformedFrames'] as const;
type CounterName = (typeof COUNTERS)[number];
/** The counters that reset when a member restarts. */
const PER_INCARNATION_COUNTERS = [
  'views',
  'checkpoints',
  'transfers',
  'malformedFrames',
  'lies',
] as const satisfies readonly CounterName[];
/** The type bytes of the frames that contain votes. */
const VOTE_FRAME_TYPES: ReadonlySet<number> = new Set(
  (['proposal', 'prepare', 'commit', 'newView'] as const).map((type) => PBFT_MESSAGE_TYPES.indexOf(type)),
);

export class PbftInvariants extends SerializableState {
  readonly #reportViolation: RunContext['violated'];
  readonly #windowSize: number;
  #counts = new Map<CounterName, number>(COUNTERS.map((name) => [name, 0]));
  /** The digest of the batch that correct members executed at each sequence number. */
  #executedDigests = new Map<number, string>();
  /** For each request, by client and timestamp: the sequence number at which it was executed, and its result. */
  #executedRequests = new Map<string, { readonly sequence: number; readonly result: string }>();
  /** The digest that each member has signed, by member, vote type, view and sequence number. */
  #signedDigests = new Map<string, string>();
  /** Members that are Byzantine or whose disk is damaged. */
  #faultyMembers: Set<number>;
  /** The frame that was checked last. Most frames are broadcast, and need to be checked only once. */
  #lastCheckedFrame: Uint8Array | null = null;
  /** The last counter values reported by each member's current incarnation. */
  #incarnationCounts = new Map<number, Partial<Record<CounterName, number>>>();

  constructor(reportViolation: RunContext['violated'], byzantineMembers: readonly number[], windowSize: number) {
    super();
    this.#reportViolation = reportViolation;
    this.#faultyMembers = new Set(byzantineMembers);
    this.#windowSize = windowSize;
  }

  isCorrect(member: number): boolean {
    return !this.#faultyMembers.has(member);
  }

  markFaulty(member: number): void {
    this.#faultyMembers.add(member);
  }

  counts(): Record<CounterName, number> {
    return Object.fromEntries(this.#counts) as Record<CounterName, number>;
  }

  /** Checks that correct members agree on each batch, and execute each request at only one sequence number. */
  onExecuted(member: number, { sequence, digest, requests }: ExecutedBatch): void {
    if (!this.isCorrect(member)) return;
    this.#increment('executed', requests.length);
    const previous = this.#executedDigests.get(sequence);
    this.#executedDigests.set(sequence, digest);
    if (previous !== undefined && previous !== digest)
      this.#reportViolation(
        'Agreement',
        `member ${member} executes a different batch at ${sequence} than a correct member did`,
        {
          members: [member],
          index: sequence,
        },
      );
    for (const { client, timestamp, result } of requests) {
      const requestKey = `${client}:${timestamp}`;
      const execution = this.#executedRequests.get(requestKey);
      if (execution !== undefined && execution.sequence !== sequence)
        this.#reportViolation(
          'Once',
          `member ${member} executes a request at ${sequence} that was executed at ${execution.sequence}`,
        );
      this.#executedRequests.set(requestKey, { sequence, result: text(result) });
    }
  }

  /** Called when a client accepts a result. */
  onResultAccepted(client: number, timestamp: number, result: Uint8Array): void {
    this.#increment('answers', 1);
    const execution = this.#executedRequests.get(`${client}:${timestamp}`);
    if (execution?.result !== text(result))
      this.#reportViolation(
        'Honest answers',
        `a client accepted the result ${text(result)}, which no correct member produced`,
      );
  }

  /** Called when a member sends a frame. Checks that a correct member never equivocates (the invariant "One word"). */
  onFrameSent(member: number, frame: Uint8Array): void {
    if (frame === this.#lastCheckedFrame || !this.isCorrect(member) || !VOTE_FRAME_TYPES.has(frame[0] as number))
      return;
    this.#lastCheckedFrame = frame;
    for (const vote of extractVotes(decodeFrame(frame))) {
      if (vote.member !== member) continue;
      const voteKey = `${member}:${vote.type}:${vote.view}:${vote.sequence}`;
      const previous = this.#signedDigests.get(voteKey);
      this.#signedDigests.set(voteKey, vote.digest);
      if (previous !== undefined && previous !== vote.digest)
        this.#reportViolation(
          'One word',
          `member ${member}, which is correct, signs two different digests: ${vote.type} in view ${vote.view} at ${vote.sequence}`,
        );
    }
  }

  /** Called after each step of a member, so it must be cheap when nothing has changed. */
  onStatus(member: number, status: PbftHostStatus, tamperCount: number): void {
    const { view, stable, transfers, malformedFrames, highest, executed } = status;
    const lastCounts = this.#incarnationCounts.get(member) ?? {};
    const isUnchanged =
      view === lastCounts.views &&
      stable === lastCounts.checkpoints &&
      transfers === lastCounts.transfers &&
      malformedFrames === lastCounts.malformedFrames &&
      tamperCount === lastCounts.lies;
    if (!isUnchanged) {
      const currentCounts = { views: view, checkpoints: stable, transfers, malformedFrames, lies: tamperCount };
      for (const name of PER_INCARNATION_COUNTERS) this.#increment(name, currentCounts[name] - (lastCounts[name] ?? 0));
      this.#incarnationCounts.set(member, currentCounts);
    }
    if (this.isCorrect(member) && highest > Math.max(stable, executed) + this.#windowSize)
      this.#reportViolation(
        'Window',
        `member ${member} stores sequence number ${highest}, although only ${stable} is stable`,
      );
  }

  onCrashed(member: number): void {
    this.#incarnationCounts.delete(member);
  }

  #increment(name: CounterName, delta: number): void {
    this.#counts.set(name, (this.#counts.get(name) ?? 0) + Math.max(0, delta));
  }

  serializeFields(field: FieldSerializer): void {
    this.#counts = field(jsonMap(), this.#counts);
    this.#executedDigests = field(jsonMap(), this.#executedDigests);
    this.#executedRequests = field(jsonMap(), this.#executedRequests);
    this.#signedDigests = field(jsonMap(), this.#signedDigests);
    this.#incarnationCounts = field(jsonMap(), this.#incarnationCounts);
    this.#faultyMembers = field(jsonSet(), this.#faultyMembers);
  }
}

/** Returns the votes in a message, including those that the member only forwards. */
function extractVotes(message: PbftMessage | Reply): readonly Vote[] {
  switch (message.type) {
    case 'proposal':
      return [message.prePrepare];
    case 'prepare':
    case 'commit':
      return [message];
    case 'newView':
      return message.prePrepares;
    default:
      return [];
  }
}
