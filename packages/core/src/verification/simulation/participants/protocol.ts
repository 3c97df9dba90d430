import { checkArgument, FUNCTION, listOf, looseFields, STRING } from '../../../base/argument-checks.ts';
import { assert } from '../../../base/assert.ts';
import { MEMBER_COUNT } from '../argument-validators.ts';
import { deepCopy } from '../json-codecs.ts';
import type { ClientResponse, Json, Process, Protocol, ProtocolRun, RunContext } from '../protocol.ts';
import type { ClientOperation } from '../workloads/workload.ts';
import { DurabilityChecker } from './durability-checker.ts';
import { decodeJson, encodeJson } from './json-bytes.ts';
import type { Message, ParticipantsOptions, Self, States } from './participant.ts';
import { exploreParticipants } from './participants-model.ts';
import { ParticipantProcess, type ParticipantStatus } from './process.ts';

const OPTIONS_VALIDATOR = looseFields(
  {
    name: STRING,
    members: MEMBER_COUNT,
    messages: listOf(STRING),
    create: FUNCTION,
    always: listOf(looseFields({ name: STRING, holds: FUNCTION }, 'name', 'holds')),
    remembers: FUNCTION,
    settled: FUNCTION,
    leads: FUNCTION,
  },
  'name',
  'members',
  'messages',
  'create',
);

/** The types of requests, outcomes and status in protocols made of participants. */
export interface ParticipantTypes {
  readonly request: ClientOperation;
  readonly outcome: ClientResponse;
  readonly status: ParticipantStatus;
}

/**
 * Creates a protocol for `scenario` from participants: user-written members that exchange JSON messages.
 *
 * @param options The protocol's name, its members and message types, and its invariants.
 */
export function participants<M extends Message, State, _Inferred>(
  options: ParticipantsOptions<M, State, unknown>,
): Protocol<ParticipantTypes>;
/**
 * With type arguments, `this.state` has the type `State`. An inferred `State` may be only what one invariant reads, so
 * the signature above, which two type arguments cannot select, leaves `this.state` untyped.
 *
 * @param options The protocol's name, its members and message types, and its invariants.
 */
export function participants<M extends Message, State = unknown>(
  options: ParticipantsOptions<M, State>,
): Protocol<ParticipantTypes>;
export function participants<M extends Message, State>(
  options: ParticipantsOptions<M, State>,
): Protocol<ParticipantTypes> {
  checkArgument(
    OPTIONS_VALIDATOR,
    options,
    'options',
    "participants({ name: 'echo', members: 3, messages: ['ping'], create: (self) => ({ state: {} }) })",
  );
  return {
    name: options.name,
    members: options.members,
    // The version of the fault semantics.
    faultRules: 2,
    frameKinds: options.messages,
    kindOf: (frame) => frame[0] ?? 0,
    encodeRequest: (operation) => encodeJson(operation),
    answerOf: (answer) => answer,
    always: (options.always ?? []).map(({ name, holds }) => ({
      name,
      holds: (statuses) => holds(toStates(options.members, statuses)),
    })),
    finalState: ({ state }) => deepCopy(state),
    answersAll: true,
    // `Memory` is the name of the durability invariant, which the option `remembers` enables.
    reports: options.remembers === undefined ? [] : ['Memory'],
    explore: (bounds) => exploreParticipants(options, bounds),
    readable: {
      message: (frame) => {
        const { type: _type, ...content } = decodeJson(frame, 1) as M;
        return content as Json;
      },
      state: ({ state }) => state as Json,
    },
    begin: (context) => createRun(options, context),
  };
}

function toStates<State>(memberCount: number, statuses: readonly (ParticipantStatus | null)[]): States<State> {
  const states: (State | null)[] = Array.from({ length: memberCount }, () => null);
  for (const status of statuses) if (status !== null) states[status.member - 1] = status.state as State;
  return states;
}

function createRun<M extends Message, State>(
  options: ParticipantsOptions<M, State>,
  context: RunContext,
): ProtocolRun<ParticipantTypes> {
  const durabilityChecker = options.remembers === undefined ? null : new DurabilityChecker(options, context);
  const instrumentedOptions =
    durabilityChecker === null ? options : { ...options, create: (self: Self<M>) => durabilityChecker.create(self) };
  const processes = new Map<number, ParticipantProcess<M, State>>();
  return {
    createProcess: (environment) => {
      const process = new ParticipantProcess(environment, instrumentedOptions);
      processes.set(environment.member, process);
      return process;
    },
    // The member may have performed the operation before it died.
    lost: () => ({ completion: 'info', value: 'the member died' }),
    onAnswered: () => {},
    onCrashed: (member) => durabilityChecker?.onCrashed(member),
    onDamaged: (member) => durabilityChecker?.onDamaged(member),
    onWiped: (member) => durabilityChecker?.onDamaged(member),
    counts: () => ({}),
    settled: (members) => (options.settled === undefined ? null : options.settled(toStates(options.members, members))),
    stateOf: (process: Process<ParticipantStatus>) => {
      assert(process instanceof ParticipantProcess, 'the process belongs to this run');
      return process.stateBytes();
    },
    sweep: () => {
      for (const process of processes.values()) process.requirePlainState();
    },
    save: (writer) => durabilityChecker?.save(writer),
    load: (reader) => durabilityChecker?.load(reader),
  };
}
