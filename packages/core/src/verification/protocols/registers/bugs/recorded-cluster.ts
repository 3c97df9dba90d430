import { text } from '../../../../base/bytes.ts';
import type { RegisterMessage } from '../../../../registers/message.ts';
import type { Registers } from '../../../../registers/replica.ts';
import type { RegisterRequest } from '../../../../registers/request.ts';
import type { Fault } from '../../../simulation/faults/index.ts';
import type { StoryMessage } from '../../../simulation/story/step.ts';
import type { ClientOperation } from '../../../simulation/workloads/index.ts';
import type { Recording } from '../../zoo/recording.ts';
import { type ClusterSettings, MS, RegistersCluster, type RegistersTracer } from '../manual-cluster.ts';
import { summarizeContent, summarizeState } from '../protocol.ts';

type Event = Parameters<Registers['step']>[1];

/** Returns a three-member cluster. Once the members have joined, all events go to `recording`, if given. */
export function newCluster(settings: ClusterSettings, recording: Recording | undefined): RegistersCluster {
  const cluster = new RegistersCluster(3, settings);
  if (recording !== undefined) cluster.tracer = new RecordingTracer(cluster, recording);
  return cluster;
}

class RecordingTracer implements RegistersTracer {
  readonly #cluster: RegistersCluster;
  readonly #recording: Recording;
  /** Pending requests by request ID. The recording also uses this ID as the client number. */
  readonly #pendingRequests = new Map<number, ClientOperation>();
  /**
   * For each member, the recorded step in which it last received a version. The member's state changes only later,
   * when the version is durable, and that step is then recorded as the cause of the change.
   */
  readonly #lastVersionSteps = new Map<number, number>();
  /** Each member's wall clock minus the virtual time. */
  readonly #clockOffsetsMs = new Map<number, number>();

  constructor(cluster: RegistersCluster, recording: Recording) {
    this.#cluster = cluster;
    this.#recording = recording;
    for (const member of cluster.ids) {
      this.#recordClockJump(member);
      this.#recordState(member, -1);
    }
  }

  onFault(member: number, fault: Fault): void {
    this.#recording.add(this.#cluster.nowUs, member, { type: 'fault', fault });
  }

  onLost(from: number, to: number, message: RegisterMessage): void {
    // Skip heartbeats and digests: they are lost on every cut link, and say nothing about any key.
    if (summarizeContent(message) === null) return;
    const sendEvent = { type: 'sent', to, message: toRecordedMessage(message), arrivesUs: [], cut: false } as const;
    this.#recording.add(this.#cluster.nowUs, from, sendEvent);
  }

  onStep(member: number, event: Event, sentUs: number, handleEvent: () => void): void {
    this.#recordClockJump(member);
    const cause = this.#recordEvent(member, event, sentUs);
    handleEvent();
    this.#recordState(member, cause);
    for (const [client, operation] of this.#pendingRequests) {
      const outcome = this.#cluster.outcomes.get(client);
      if (outcome === undefined) continue;
      this.#pendingRequests.delete(client);
      const completion = outcome.type === 'NotApplied' ? 'fail' : outcome.type === 'Unknown' ? 'info' : 'ok';
      const responseEvent = {
        type: 'answered',
        client,
        operation,
        completion,
        value: this.#cluster.describeOutcome(client),
      } as const;
      this.#recording.add(this.#cluster.nowUs, member, responseEvent, cause);
    }
  }

  /** Records an event. Returns the ID of the recorded step that causes the next state change, or -1. */
  #recordEvent(member: number, event: Event, sentUs: number): number {
    const { nowUs } = this.#cluster;
    if (event.type === 'start') this.onFault(member, { type: 'restart', member });
    if (event.type === 'move') {
      const command = { type: `the voters are ${event.membership.voters.join(', ')}` };
      this.onFault(member, { type: 'control', member, command });
    }
    if (event.type === 'request') {
      const operation = toClientOperation(event.request);
      this.#pendingRequests.set(event.id, operation);
      this.#lastVersionSteps.delete(member);
      return this.#recording.add(nowUs, member, { type: 'asked', client: event.id, operation });
    }
    if (event.type === 'persisted') return this.#lastVersionSteps.get(member) ?? -1;
    if (event.type !== 'receive') return -1;
    const receiveEvent = {
      type: 'received',
      from: event.from,
      message: toRecordedMessage(event.message),
      sentUs,
    } as const;
    const id = this.#recording.add(nowUs, member, receiveEvent);
    if (carriesVersions(event.message) && receiveEvent.message.content !== null) this.#lastVersionSteps.set(member, id);
    return id;
  }

  #recordState(member: number, cause: number): void {
    this.#recording.addState(
      this.#cluster.nowUs,
      member,
      summarizeState(this.#cluster.replica(member).status()),
      cause,
    );
  }

  #recordClockJump(member: number): void {
    const offsetMs = this.#cluster.member(member).wallMs - this.#cluster.nowUs / MS;
    const stepMs = Math.round(offsetMs - (this.#clockOffsetsMs.get(member) ?? offsetMs));
    this.#clockOffsetsMs.set(member, offsetMs);
    if (stepMs !== 0) this.onFault(member, { type: 'clock', member, driftPpm: 0, stepMs });
  }
}

export function carriesVersions({ type }: RegisterMessage): boolean {
  return type === 'store' || type === 'push' || type === 'delta' || type === 'repair';
}

function toRecordedMessage(message: RegisterMessage): StoryMessage {
  return { kind: message.type, content: summarizeContent(message) };
}

function toClientOperation(request: RegisterRequest): ClientOperation {
  const key = request.type === 'range' ? request.prefix : request.key;
  if (!('value' in request)) return { f: `${request.level} read`, key, value: null };
  if (request.value === null) return { f: `${request.level} delete`, key, value: null };
  const isRetry = request.type === 'write' && request.tag !== null;
  return { f: `${isRetry ? 'retry of ' : ''}${request.level} write`, key, value: text(request.value) };
}
