/** A participant that executes its clients' commands and logs its callbacks. */

import type {
  Participant,
  ParticipantsOptions,
  Self,
} from '../../../../src/verification/simulation/participants/participant.ts';
import { type ParticipantTypes, participants } from '../../../../src/verification/simulation/participants/protocol.ts';
import type { Json } from '../../../../src/verification/simulation/protocol.ts';
import { Simulation } from '../../../../src/verification/simulation/simulation.ts';
import type { ClientOperation } from '../../../../src/verification/simulation/workloads/workload.ts';

export interface BroadcastMessage {
  readonly type: 'told';
  readonly value: Json;
}

export interface RecorderState {
  /** A log of the callbacks, in order. For example: `timer a`, `stored b`, `heard 2: 5`. */
  readonly callbackLog: string[];
  /** The stored values passed to `onStart`, or null before that call. */
  recoveredValues: Readonly<Record<string, Json>> | null;
}

/**
 * Operations: `store [name, value]`, `timer [name, afterUs]`, `cancel name`, `tell value` (broadcasts), `time`, and
 * `stay` (never responds).
 */
export class Recorder implements Participant<BroadcastMessage> {
  state: RecorderState = { callbackLog: [], recoveredValues: null };
  readonly #self: Self<BroadcastMessage>;

  constructor(self: Self<BroadcastMessage>) {
    this.#self = self;
  }

  onStart(stored: Readonly<Record<string, Json>>): void {
    this.state.recoveredValues = { ...stored };
  }

  onMessage(from: number, { value }: BroadcastMessage): void {
    this.state.callbackLog.push(`heard ${from}: ${JSON.stringify(value)}`);
  }

  onTimer(name: string): void {
    this.state.callbackLog.push(`timer ${name}`);
    // Lets tests check that a timer can cancel another one that is already due.
    if (name === 'first') this.#self.cancelTimer('second');
  }

  onStored(name: string): void {
    this.state.callbackLog.push(`stored ${name}`);
  }

  onOperation(id: number, { f, value }: ClientOperation): void {
    const self = this.#self;
    const [name, argument] = (Array.isArray(value) ? value : [value, null]) as [string, Json];
    if (f === 'stay') return;
    if (f === 'store') self.store(name, argument);
    if (f === 'timer') self.setTimer(name, Number(argument));
    if (f === 'cancel') self.cancelTimer(name);
    if (f === 'tell') self.broadcast({ type: 'told', value });
    self.ok(id, f === 'time' ? self.nowUs() : value);
  }
}

export function createRecorderProtocol(
  members: number,
  options: Partial<ParticipantsOptions<BroadcastMessage, RecorderState>> = {},
): ReturnType<typeof participants<BroadcastMessage, RecorderState>> {
  return participants<BroadcastMessage, RecorderState>({
    name: 'recorders',
    members,
    messages: ['told'],
    create: (self) => new Recorder(self),
    ...options,
  });
}

/** A simulation of recorders, with an actor that collects their responses. */
export class RecorderWorld {
  readonly simulation: Simulation<ParticipantTypes>;
  readonly responses = new Map<number, { readonly completion: string; readonly value: Json }>();

  constructor(members: number, seed = 1, options: { readonly mayStop?: boolean } = {}) {
    this.simulation = new Simulation({ protocol: createRecorderProtocol(members), seed, ...options });
    this.simulation.attach({
      onTimer: () => {},
      onOutcome: (id, answer) => this.responses.set(id, answer),
      save: () => {},
      load: () => {},
    });
  }

  /** Returns the request ID, or 0 if the connection was refused. */
  sendOperation(member: number, f: string, value: Json = null): number {
    return this.simulation.sendRequest(member, { f, key: '', value });
  }

  state(member: number): RecorderState {
    const status = this.simulation.member(member).status();
    if (status === null) throw new Error(`member ${member} is down`);
    return status.state as RecorderState;
  }

  callbackLog(member: number): readonly string[] {
    return this.state(member).callbackLog;
  }
}
