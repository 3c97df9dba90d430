/**
 * A simulated member for `Plan`, the simulation that predicts a deployment's latency and staleness. The member
 * runs the production code without invariant checks.
 */
import { ByteReader, encodeToBytes } from '../../../base/bytes.ts';
import {
  type RegisterOutcome,
  type RegisterRequest,
  RegistersHost,
  type RegisterTiming,
} from '../../../registers/index.ts';
import { readRegisterRequest, writeRegisterRequest } from '../../../registers/request.ts';
import type { Environment, Process, Protocol, ProtocolRun } from '../../simulation/protocol.ts';
import { HostedProcess } from '../registers/hosted.ts';
import { registerOutcomeAfterCrash, registers } from '../registers/protocol.ts';

export interface PlanTypes {
  readonly request: RegisterRequest;
  readonly outcome: RegisterOutcome;
  readonly status: { readonly ready: boolean };
}

/** Returns the register protocol without its invariants, which are too slow to check in a `Plan`. */
export function uncheckedRegisters(members: number, timing: RegisterTiming): Protocol<PlanTypes> {
  const { frameKinds, kindOf, answerOf } = registers(members);
  return {
    name: 'registers',
    members,
    frameKinds,
    kindOf,
    answerOf,
    encodeRequest: (request) => encodeToBytes((writer) => writeRegisterRequest(writer, request)),
    begin: () => new PlanRun(timing),
  };
}

class PlanRun implements ProtocolRun<PlanTypes> {
  readonly #timing: RegisterTiming;

  constructor(timing: RegisterTiming) {
    this.#timing = timing;
  }

  createProcess(environment: Environment<RegisterOutcome>): Process<PlanTypes['status']> {
    return new PlanProcess(environment, this.#timing);
  }

  /** Returns the outcome for a client whose member crashed while the request was pending. */
  lost(bytes: Uint8Array): RegisterOutcome {
    return registerOutcomeAfterCrash(readRegisterRequest(new ByteReader(bytes)));
  }

  onAnswered(): void {}

  onCrashed(): void {}

  onWiped(): void {}

  counts(): Readonly<Record<string, number>> {
    return {};
  }

  settled(): string | null {
    return null;
  }

  stateOf(): Uint8Array | null {
    return null;
  }

  sweep(): void {}

  save(): void {}

  load(): void {}
}

class PlanProcess extends HostedProcess implements Process<PlanTypes['status']> {
  readonly host: RegistersHost;

  constructor(environment: Environment<RegisterOutcome>, timing: RegisterTiming) {
    super();
    const { member, members, directory, world, answer, stop } = environment;
    this.host = new RegistersHost({ member, members, directory, world, timing, onAnswer: answer, onStopped: stop });
  }

  onRequest(id: number, bytes: Uint8Array): void {
    this.host.request(id, readRegisterRequest(new ByteReader(bytes)));
  }

  status(): PlanTypes['status'] {
    // `joined`: the member counts in quorums. `bound`: every peer has recorded the ID of its data directory.
    const { joined, bound } = this.host.status();
    return { ready: joined && bound };
  }
}
