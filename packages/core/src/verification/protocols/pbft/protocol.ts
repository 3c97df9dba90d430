/** Simulates PBFT with the production code. By default, the maximum tolerated number of members is Byzantine. */

import { type ByteReader, type ByteWriter, equalBytes, text } from '../../../base/bytes.ts';
import type { Archived } from '../../../consensus/codecs.ts';
import { PBFT_RULES, type Request } from '../../../consensus/pbft/index.ts';
import { checkProtocolArguments } from '../../simulation/argument-kinds.ts';
import { summarizeMessage } from '../../simulation/json-codecs.ts';
import { resolveAliases } from '../../simulation/option-aliases.ts';
import type {
  Environment,
  Json,
  Process,
  Protocol,
  ProtocolRun,
  ProtocolTypes,
  Readable,
  RunContext,
} from '../../simulation/protocol.ts';
import { decodeFrame, PBFT_FRAMES } from './frames.ts';
import { PbftInvariants } from './invariants.ts';
import { PbftProcess } from './process.ts';
import { decodeOperation, encodeOperation } from './register-store.ts';
import { type PbftMemberStatus, type PbftSimulationOptions, type PbftTypes, SMALL_PBFT } from './types.ts';

/** Returns PBFT as a protocol for `scenario`. */
export function pbft(members: number, rawOptions: PbftSimulationOptions = {}): Protocol<PbftTypes> {
  checkProtocolArguments('pbft', members, rawOptions);
  const options = resolveAliases(rawOptions);
  const faults = PBFT_RULES.faults(members);
  const { byzantine = Array.from({ length: faults }, (_, i) => members - i) } = options;
  return {
    name: 'pbft',
    members,
    // A member with a damaged disk may behave arbitrarily, so it counts against the same limit as a Byzantine one.
    damagedMembers: Math.max(0, faults - byzantine.length),
    ...PBFT_FRAMES,
    encodeRequest: encodeOperation,
    answerOf: (answer) => answer,
    readable: readablePbft,
    begin: (context) =>
      new PbftRun<PbftTypes>(
        {
          create: (environment, invariants) => new PbftProcess(environment, { ...options, byzantine }, invariants),
          lost: () => ({ completion: 'info', value: 'the client died' }),
        },
        { ...options, byzantine },
        members,
        context,
      ),
  };
}

/** The parts of a run that depend on the replicated service. */
interface ServiceParts<Types extends ProtocolTypes> {
  readonly create: (
    environment: Environment<Types['outcome']>,
    invariants: PbftInvariants,
  ) => Process<PbftMemberStatus> & HasReplicatedState;
  /** Returns the outcome for a client whose member died. */
  readonly lost: (request: Uint8Array) => Types['outcome'];
  readonly counts?: () => Readonly<Record<string, number>>;
  /** Additional checkers, which are saved with the run. */
  readonly checkers?: Pick<Archived, 'save' | 'load'>;
}

interface HasReplicatedState {
  replicatedState(): Uint8Array;
}

export class PbftRun<Types extends ProtocolTypes & { readonly status: PbftMemberStatus }>
  implements ProtocolRun<Types>
{
  readonly #parts: ServiceParts<Types>;
  readonly #quorum: number;
  readonly #invariants: PbftInvariants;

  constructor(parts: ServiceParts<Types>, options: PbftSimulationOptions, members: number, context: RunContext) {
    const { shape = SMALL_PBFT, byzantine = [] } = options;
    this.#parts = parts;
    this.#quorum = PBFT_RULES.quorum(members, PBFT_RULES.faults(members));
    this.#invariants = new PbftInvariants(context.violated, byzantine, shape.window);
  }

  createProcess(environment: Environment<Types['outcome']>): Process<PbftMemberStatus> {
    return this.#parts.create(environment, this.#invariants);
  }

  /** Returns the outcome for a client whose member crashed while the request was pending. */
  lost(request: Uint8Array): Types['outcome'] {
    return this.#parts.lost(request);
  }

  onAnswered(): void {}

  /** Called when a member's disk fails. The member has lost its signed votes, so it counts as faulty from now on. */
  mayStop(member: number): boolean {
    this.#invariants.onDamaged(member);
    return false;
  }

  /** Returns null if enough correct members run to form a quorum, or else the reason why not. */
  suffices(runningMembers: readonly PbftMemberStatus[]): string | null {
    const correct = runningMembers.filter((status) => status.correct).length;
    return correct >= this.#quorum
      ? null
      : `only ${correct} correct members are running, but ${this.#quorum} are needed`;
  }

  onCrashed(member: number): void {
    this.#invariants.onDied(member);
  }

  onWiped(member: number): void {
    this.#invariants.onDamaged(member);
  }

  counts(): Readonly<Record<string, number>> {
    return { ...this.#invariants.counts(), ...this.#parts.counts?.() };
  }

  /** Returns null if all correct members are idle and have equal states, or else a description of what is missing. */
  settled(runningMembers: readonly PbftMemberStatus[], stateOf: (id: number) => Uint8Array | null): string | null {
    const correct = runningMembers.filter((status) => status.correct);
    const [first, ...others] = correct;
    if (first === undefined) return 'no correct member runs';
    const busyMember = correct.find(({ waiting }) => waiting > 0);
    if (busyMember !== undefined) return `member ${busyMember.member} has a pending request`;
    const state = stateOf(first.member);
    for (const { member, executed } of others) {
      if (executed !== first.executed)
        return `members ${first.member} and ${member} have executed different numbers of batches`;
      const other = stateOf(member);
      if (state === null || other === null || !equalBytes(state, other))
        return `members ${first.member} and ${member} differ`;
    }
    return null;
  }

  stateOf(process: Process<PbftMemberStatus>): Uint8Array | null {
    return (process as Process<PbftMemberStatus> & HasReplicatedState).replicatedState();
  }

  sweep(): void {}

  save(writer: ByteWriter): void {
    this.#invariants.save(writer);
    this.#parts.checkers?.save(writer);
  }

  load(reader: ByteReader): void {
    this.#invariants.load(reader);
    this.#parts.checkers?.load(reader);
  }
}

const FIELDS = ['view', 'sequence', 'stable', 'executed', 'prepared', 'missing'];

export const readablePbft: Readable<PbftMemberStatus> = {
  message: (frame) => describeMessage(decodeFrame(frame)),
  state: ({ view, active, executed, stable, correct }) => ({ view, active, executed, stable, correct }),
};

/** Returns the readable form of a message. */
export function describeMessage(message: ReturnType<typeof decodeFrame>): Json {
  switch (message.type) {
    case 'request':
      return describeRequest(message);
    case 'proposal': {
      const { view, sequence } = message.prePrepare;
      return { view, sequence, batch: message.batch.map(describeRequest) };
    }
    case 'committed':
      return { sequence: message.commits[0]?.sequence ?? 0, batch: message.batch.map(describeRequest) };
    case 'reply':
      return { view: message.view, result: text(message.result) };
    default:
      return summarizeMessage(message, FIELDS);
  }
}

function describeRequest({ operation }: Request): Json {
  const intent = decodeOperation(operation);
  return intent === null ? 'nonsense' : [intent.f, intent.key, intent.value];
}
