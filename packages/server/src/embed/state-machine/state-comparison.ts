/**
 * Finds members whose states have diverged, because they run different code or a nondeterministic state machine.
 * Periodically all members exchange a digest of their state after the same entry:
 *
 * - The leader broadcasts the index of the next entry, and proposes a no-op to ensure that this entry exists.
 * - Each member sends its digest after that entry. A member stops if a majority agrees on a different digest.
 *
 * Members that run Polder's first release ignore these messages. The proposed entry is a no-op for them too.
 */
import { createHash, type Hash } from 'node:crypto';
import { performance } from 'node:perf_hooks';
import { setImmediate } from 'node:timers/promises';
import { ByteReader, ByteWriter, type Network, PolderError } from '@polder/core';
import { CHANNELS } from '../../base/channels.ts';
import type { Host } from '../../host/host.ts';
import { encodeEnvelope } from '../sessions/envelope.ts';
import type { StateEncoding } from './codec/json-encoding.ts';

const DIGEST_BYTES = 6;
/** Maximum fraction of its time that a member spends computing digests, however large its state is. */
const MAX_COST_FRACTION = 0.01;
/**
 * Default size limit for comparisons, because encoding a larger state could block long enough to trigger an election.
 * Setting `compareStatesMs` lifts the limit.
 */
const MAX_STATE_BYTES = 16 * 1024 * 1024;
const DEFAULT_INTERVAL_MS = 5_000;
/**
 * A no-op command: it ends client session 0. That session never exists, because a session's id is the log index at
 * which it was opened.
 */
const NO_OP = encodeEnvelope({ type: 'end', session: 0 });

type ComparisonHost = Pick<
  Host<unknown, never, unknown, never>,
  'options' | 'clusterMembers' | 'status' | 'openChannel' | 'onClose' | 'propose' | 'onStopped' | 'reportDivergence'
>;

interface ComparableMachine {
  /** `supported` is the newest state machine version that this member supports. */
  readonly rules: { readonly supported: number };
  /** Whether different digests prove that two states differ. */
  readonly isComparable: boolean;
  isLargerThan(maxBytes: number): boolean;
  /**
   * Calls `onState` right after the entry at `index` is applied, or never if that entry was applied already. If
   * `onState` calls `startEncoding`, it must advance the encoding until `isStateCopied` is true before it returns,
   * because the next entry may change the state.
   */
  requestStateAfter(index: number, onState: (startEncoding: () => StateEncoding) => void): void;
}

interface Frame {
  readonly index: number;
  /** The sender's digest, or null in a request for digests. */
  readonly digest: number | null;
  /** The newest state machine version that the sender supports. Earlier releases omit it. */
  readonly version?: number;
}

export class StateComparison {
  readonly #host: ComparisonHost;
  readonly #machine: ComparableMachine;
  readonly #intervalMs: number;
  readonly #maxStateBytes: number;
  readonly #network: Network;
  /** Whether a member stops if its state differs, rather than only warning. */
  readonly #stopsOnMismatch: boolean;
  /** The current round compares the states after the entry at this index. */
  #roundIndex = 0;
  /** The current round's digests, by member id. */
  readonly #digests = new Map<number, number>();
  #hasReportedDivergence = false;
  #hasWarned = false;
  #nextRoundAtMs = 0;

  /** If `intervalMs` is undefined, states are compared every 5 s, as long as they are small. */
  constructor(host: ComparisonHost, machine: ComparableMachine, intervalMs: number | undefined) {
    this.#host = host;
    this.#machine = machine;
    this.#intervalMs = intervalMs ?? DEFAULT_INTERVAL_MS;
    this.#stopsOnMismatch = intervalMs !== undefined || machine.isComparable;
    this.#maxStateBytes = intervalMs === undefined ? MAX_STATE_BYTES : Number.POSITIVE_INFINITY;
    this.#network = host.openChannel(CHANNELS.hashes, (from, _, bytes) => this.#onFrame(from, bytes));
  }

  start(): void {
    const timer = setInterval(() => this.#startRound(), this.#intervalMs);
    timer.unref();
    this.#host.onClose(async () => clearInterval(timer));
  }

  /** Starts a comparison round if this member is the leader and has applied entries since the previous round. */
  #startRound(): void {
    const { role, appliedIndex, lastIndex } = this.#host.status();
    if (role !== 'leader' || appliedIndex <= this.#roundIndex || performance.now() < this.#nextRoundAtMs) return;
    if (this.#host.clusterMembers.members.length < 2 || this.#machine.isLargerThan(this.#maxStateBytes)) return;
    this.#broadcast({ index: lastIndex + 1, digest: null });
    this.#joinRound(lastIndex + 1);
    this.#host.propose(NO_OP).catch(() => undefined);
  }

  #joinRound(index: number): void {
    if (index <= this.#roundIndex) return;
    this.#roundIndex = index;
    this.#digests.clear();
    this.#hasReportedDivergence = false;
    this.#machine.requestStateAfter(index, (startEncoding) => this.#hashState(index, startEncoding));
  }

  #hashState(index: number, startEncoding: () => StateEncoding): void {
    if (this.#machine.isLargerThan(this.#maxStateBytes)) return;
    const startMs = performance.now();
    const hash = createHash('sha256');
    let encoding: StateEncoding;
    try {
      encoding = startEncoding();
      while (!encoding.isStateCopied) hash.update(encoding.next() ?? '');
    } catch {
      // Ignore the error. If it persists, the next snapshot fails and stops the member.
      return;
    }
    this.#finishDigest(index, encoding, hash, performance.now() - startMs).catch(() => undefined);
  }

  /** Encodes the copied state in steps, so that other work continues. */
  async #finishDigest(index: number, encoding: StateEncoding, hash: Hash, copyDurationMs: number): Promise<void> {
    let costMs = copyDurationMs;
    for (let hasMore = true; hasMore; await setImmediate()) {
      const startMs = performance.now();
      const chunk = encoding.next();
      if (chunk !== null) hash.update(chunk);
      hasMore = chunk !== null;
      costMs += performance.now() - startMs;
    }
    this.#nextRoundAtMs = performance.now() + costMs / MAX_COST_FRACTION;
    if (index !== this.#roundIndex) return;
    const digest = hash.digest().readUIntBE(0, DIGEST_BYTES);
    this.#broadcast({ index, digest });
    this.#recordDigest(this.#host.options.self.id, digest);
  }

  #onFrame(from: number, bytes: Uint8Array): void {
    const frame = readFrame(bytes);
    if (frame === null) return;
    this.#joinRound(frame.index);
    // Another version of the program may store the same state in another form.
    const isSameVersion = frame.version === this.#machine.rules.supported;
    if (frame.digest !== null && frame.index === this.#roundIndex && isSameVersion)
      this.#recordDigest(from, frame.digest);
  }

  #recordDigest(member: number, digest: number): void {
    this.#digests.set(member, digest);
    const ownDigest = this.#digests.get(this.#host.options.self.id);
    const mismatches = [...this.#digests].filter(([, each]) => each !== ownDigest);
    if (ownDigest === undefined || mismatches.length === 0) return;
    const { members } = this.#host.clusterMembers;
    const names = mismatches.map(([id]) => members.find((each) => each.id === id)?.name ?? `member ${id}`);
    if (!this.#stopsOnMismatch) return this.#warn(names);
    const error = divergenceError(this.#roundIndex, names);
    if (!this.#hasReportedDivergence) this.#host.reportDivergence({ index: this.#roundIndex, members: names, error });
    this.#hasReportedDivergence = true;
    if (mismatches.some(([, other]) => this.#isMajorityDigest(other))) this.#host.onStopped(error);
  }

  /** Logs a warning instead of stopping, because a custom codec may encode equal states differently. */
  #warn(peerNames: readonly string[]): void {
    if (this.#hasWarned) return;
    this.#hasWarned = true;
    const problem = `After entry ${this.#roundIndex} the snapshot of this member differs from that of ${peerNames.join(', ')}`;
    const caveat = 'With a custom codec, this may be harmless.';
    const remedy =
      'To detect divergence reliably, give the state machine a `digest` method that is equal for equal states.';
    this.#host.options.logger.warn({ code: 'StateDiverged' }, `${problem}. ${caveat} ${remedy}`);
  }

  #isMajorityDigest(digest: number): boolean {
    const voters = this.#host.clusterMembers.members.filter(({ votes }) => votes);
    return voters.filter(({ id }) => this.#digests.get(id) === digest).length > voters.length / 2;
  }

  #broadcast(frame: Frame): void {
    const { options, clusterMembers } = this.#host;
    const bytes = encodeFrame({ ...frame, version: this.#machine.rules.supported });
    for (const { id } of clusterMembers.members) if (id !== options.self.id) this.#network.send(id, bytes);
  }
}

function divergenceError(index: number, peerNames: readonly string[]): PolderError {
  const problem = `After entry ${index} the state of this member differs from that of ${peerNames.join(', ')}`;
  const explanation =
    'their state machines run different code, or are not deterministic (check with verifyDeterminism)';
  const remedy =
    'Give all members the same code, and replace those that were in the minority: their directories hold the wrong state';
  return new PolderError('StateDiverged', `${problem}: ${explanation}. ${remedy}`);
}

function encodeFrame({ index, digest, version = 0 }: Frame): Uint8Array {
  const writer = new ByteWriter(24);
  writer.varint(index);
  writer.bool(digest !== null);
  if (digest !== null) writer.varint(digest);
  writer.varint(version);
  return writer.finish();
}

/** Returns null if the frame is malformed. Later versions may add fields at the end. */
function readFrame(bytes: Uint8Array): Frame | null {
  try {
    const reader = new ByteReader(bytes);
    const [index, digest] = [reader.varint(), reader.bool() ? reader.varint() : null];
    return { index, digest, ...(reader.remaining > 0 ? { version: reader.varint() } : {}) };
  } catch (error) {
    if (error instanceof PolderError) return null;
    throw error;
  }
}
