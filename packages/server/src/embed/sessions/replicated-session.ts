import { crc32c, PolderError } from '@polder/core/internal';
import { checkArgument, fields, WAIT_OPTIONS } from '../../base/arguments.ts';
import { OperationError } from '../../base/errors.ts';
import type { CallOptions, WithPosition } from '../../host/calls.ts';
import {
  type AcceptedDuplicates,
  retryUntilSettled,
  type SessionOptions,
  SessionSequencer,
  type SessionToken,
  sequenceReusedError,
  sequenceSupersededError,
} from '../../host/session.ts';
import type { ApplyOutcome } from '../state-machine/execution.ts';
import { type Envelope, unwrapPlain } from './envelope.ts';

export interface CommandCodec<Command, Result> {
  /** Encodes the command and wraps it in an envelope without session information. */
  encode(command: Command): Uint8Array;
  decode(result: Uint8Array): Result;
}

/** How long disposal (`await using`) tries to close the session. */
const DISPOSE_TIMEOUT_MS = 1_000;

type Propose = (envelope: Envelope, options: CallOptions) => Promise<WithPosition<ApplyOutcome>>;

/** Opens a session. If the response is lost, an unused session remains until newer ones evict it. */
export async function openSession(propose: Propose, options: CallOptions): Promise<SessionToken> {
  const { index } = await retryUntilSettled((attemptOptions) => propose({ type: 'open' }, attemptOptions), options);
  return { id: String(index), settled: 0 };
}

/** Executes one command at a time, each exactly once. Retries are deduplicated, whichever member receives them. */
export class ReplicatedSession<Command, Result> implements AsyncDisposable {
  readonly #propose: Propose;
  readonly #codec: CommandCodec<Command, Result>;
  readonly #sequencer: SessionSequencer;

  /** `isNew` is true for a new session, and false for one that is resumed from a token. */
  constructor(propose: Propose, codec: CommandCodec<Command, Result>, token: SessionToken, isNew: boolean) {
    this.#propose = propose;
    this.#codec = codec;
    this.#sequencer = new SessionSequencer(token, isNew);
  }

  get #id(): number {
    return Number(this.#sequencer.id);
  }

  /** Pass this to another process or member to continue the session there: `await replicated.session(token)`. */
  get token(): SessionToken {
    return this.#sequencer.token;
  }

  /**
   * Proposes a command, and retries until the outcome is known or `timeoutMs` (default: 30 s) has passed. A retry
   * returns the first attempt's result. Throws `SessionEnded`, `SessionMisused`, and the errors of
   * `Replicated.propose`. Throws `ResultNotKept` if the command was executed but its result was too large to cache.
   */
  async propose(command: Command, options?: SessionOptions): Promise<Result> {
    // Encode the command now, because the caller may mutate it while it is queued behind earlier commands.
    const bytes = unwrapPlain(this.#codec.encode(command));
    const attempt = async (sequence: number, attemptOptions: CallOptions, acceptedDuplicates: AcceptedDuplicates) => {
      const envelope: Envelope = { type: 'once', session: this.#id, sequence, command: bytes };
      const { value } = await this.#propose(envelope, attemptOptions);
      if ('repeats' in value && !isAcceptedDuplicate(value.repeats, acceptedDuplicates)) throw sequenceReusedError();
      return unwrapResult(value);
    };
    const result = await this.#sequencer.run({ checksum: crc32c(bytes), attempt }, options);
    if (result !== null) return this.#codec.decode(result);
    throw new PolderError(
      'ResultNotKept',
      'The command was executed once, but its result was too large to cache for a retry.',
    );
  }

  /** Ends the session, unless another process has resumed it. An ended session rejects further commands. */
  async close(options: CallOptions = {}): Promise<void> {
    checkArgument(fields<CallOptions>(WAIT_OPTIONS), options, 'options', 'session.close({ timeoutMs: 1000 })');
    return this.#sequencer.end(() => {
      const end: Envelope = { type: 'end', session: this.#id, settled: this.token.settled };
      return retryUntilSettled((attemptOptions) => this.#propose(end, attemptOptions), options);
    });
  }

  /**
   * Closes with a short timeout and ignores failures, so that they do not mask an error thrown in the `await using`
   * block. A leaked session is harmless.
   */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.close({ timeoutMs: DISPOSE_TIMEOUT_MS }).catch((error: unknown) => {
      if (!(error instanceof OperationError)) throw error;
    });
  }
}

function isAcceptedDuplicate(
  proposer: 'this process' | 'another' | undefined,
  acceptedDuplicates: AcceptedDuplicates,
): boolean {
  return (
    proposer === undefined ||
    acceptedDuplicates === 'any' ||
    (acceptedDuplicates === 'own' && proposer === 'this process')
  );
}

/** Returns null if the command was executed, but its result was not kept. */
function unwrapResult(outcome: ApplyOutcome): Uint8Array | null {
  switch (outcome.type) {
    case 'result':
      return outcome.result;
    case 'forgotten':
      return null;
    case 'ended': {
      const message =
        'The session was closed or evicted, so it is unknown whether the command was executed. Open a new session.';
      throw new OperationError('SessionEnded', 'unknown', message);
    }
    case 'overtaken':
      throw sequenceSupersededError();
    case 'misused':
      throw sequenceReusedError();
    case 'constant':
    case 'done':
      throw new TypeError(`Unexpected result type "${outcome.type}" for a session command.`);
  }
}
