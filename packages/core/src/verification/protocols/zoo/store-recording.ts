/**
 * Records a hand-written event sequence (a schedule) for a failure report. `StoryRecorder`, which builds the report's
 * event timeline, normally observes a `Run`. This adapter lets it observe a cluster driven by direct method calls.
 */
import { text } from '../../../base/bytes.ts';
import type { HistoryEvent } from '../../checkers/index.ts';
import type { Fault } from '../../simulation/faults/index.ts';
import { linksBetweenGroups } from '../../simulation/faults/partitions.ts';
import type { Simulation } from '../../simulation/simulation.ts';
import { StoryRecorder } from '../../simulation/story/recorder.ts';
import type { ClientOperation } from '../../simulation/workloads/index.ts';
import { type SimpleKvResponse, toClientResponse } from '../store/requests.ts';
import type { StoreOutcome, StoreRequest, StoreTypes } from '../store/types.ts';
import type { Recording } from './recording.ts';

type Cluster = Simulation<StoreTypes>;

/**
 * Records everything that happens in the cluster, if `recording` is given. The cluster must not have run yet. Returns
 * the cluster.
 */
export function withRecording<C extends Cluster>(cluster: C, recording: Recording | undefined): C {
  if (recording === undefined) return cluster;
  const faultTimes: { atUs: number; fault: Fault }[] = [];
  const clients = new ScheduleClients(cluster);
  const run = { simulation: cluster, faultTimes, clients, isHealed: false, violation: null, spec: { checks: [] } };
  const recorder = new StoryRecorder<StoreTypes>(run);
  const flush = (): void => recorder.observe();
  recording.steps = recorder.steps;
  recording.flush = flush;
  // Record an event's effects immediately, because the clock may advance afterwards.
  cluster.trace = flush;
  const sendRequest = cluster.sendRequest.bind(cluster);
  cluster.sendRequest = (member, request) => {
    const id = sendRequest(member, request);
    clients.onRequest(id, member, request);
    flush();
    return id;
  };
  interceptFaults(cluster, (fault) => faultTimes.push({ atUs: cluster.nowUs, fault }), flush);
  return cluster;
}

/** Calls `beforeFault` and `afterFault` around each fault that is injected through a method. */
function interceptFaults(cluster: Cluster, beforeFault: (fault: Fault) => void, afterFault: () => void): void {
  function intercept<Name extends string, Target extends Record<Name, (...args: never[]) => void>>(
    target: Target,
    name: Name,
    toFault: (...args: Parameters<Target[Name]>) => Fault | null,
  ): void {
    const method = target[name];
    const wrapper = (...args: Parameters<Target[Name]>): void => {
      const fault = toFault(...args);
      if (fault !== null) beforeFault(fault);
      method.apply(target, args);
      afterFault();
    };
    Object.assign(target, { [name]: wrapper });
  }
  // The simulation also calls `crash` for a member that has stopped by itself, which is not a fault.
  const isRunning = (member: number): boolean => cluster.member(member).alive && !cluster.stopped.has(member);
  intercept(cluster, 'crash', (member, isPowerLoss = true) =>
    isRunning(member) ? { type: 'crash', member, power: isPowerLoss } : null,
  );
  intercept(cluster, 'restart', (member) => (isRunning(member) ? null : { type: 'restart', member }));
  intercept(cluster, 'wipe', (member) => ({ type: 'wipe', member }));
  intercept(cluster, 'pause', (member) => ({ type: 'pause', member }));
  intercept(cluster, 'resume', (member) => ({ type: 'resume', member }));
  intercept(cluster, 'control', (member, command) => ({ type: 'control', member, command }));
  intercept(cluster, 'setNetworkConditions', (conditions) => ({ type: 'weather', weather: conditions }));
  intercept(cluster, 'heal', () => ({ type: 'heal' }));
  intercept(cluster, 'blockOneWay', (from, to) => ({ type: 'partition', shape: 'one-way', links: [[from, to]] }));
  intercept(cluster, 'partition', (...groups: readonly (readonly number[])[]) => {
    const links = linksBetweenGroups(groups, cluster.ids);
    return { type: 'partition', shape: 'split', links };
  });
  for (const member of cluster.ids) {
    const { files } = cluster.member(member).world;
    intercept(files, 'failNext', (operation, code) => ({ type: 'diskError', member, operation, code }));
  }
}

/**
 * The history of a schedule's requests. Each request is assigned to the lowest-numbered idle client (a "process" in
 * Jepsen's terms).
 */
class ScheduleClients {
  readonly history: HistoryEvent[] = [];
  readonly #cluster: Cluster;
  readonly #inFlight = new Map<number, { readonly process: number; readonly operation: ClientOperation }>();
  readonly #memberByProcess: number[] = [];

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    cluster.attach({ onOutcome: (id, outcome) => this.#onOutcome(id, outcome), onTimer() {}, save() {}, load() {} });
  }

  processOf(id: number): number {
    return this.#inFlight.get(id)?.process ?? -1;
  }

  memberOf(process: number): number {
    return this.#memberByProcess[process] ?? 0;
  }

  /** Records the invocation of a request. `id` is 0 if the member is down. */
  onRequest(id: number, member: number, request: StoreRequest): void {
    const busyClients = new Set([...this.#inFlight.values()].map(({ process }) => process));
    let process = 0;
    while (busyClients.has(process)) process++;
    const operation = toClientOperation(request);
    this.#memberByProcess[process] = member;
    this.#addEvent('invoke', process, operation);
    if (id === 0) this.#addEvent('fail', process, operation);
    else this.#inFlight.set(id, { process, operation });
  }

  #onOutcome(id: number, outcome: StoreOutcome): void {
    const request = this.#inFlight.get(id);
    if (request === undefined) return;
    this.#inFlight.delete(id);
    const { process, operation } = request;
    const { completion, value } = toClientResponse(outcome);
    const isSuccessfulRead = completion === 'ok' && operation.f === 'read';
    this.#addEvent(completion, process, {
      ...operation,
      value: isSuccessfulRead ? ((value as SimpleKvResponse).kvs[0]?.value ?? null) : 'ok',
    });
  }

  #addEvent(type: HistoryEvent['type'], process: number, operation: ClientOperation): void {
    this.history.push({ index: this.history.length, time: this.#cluster.nowUs, type, process, ...operation });
  }
}

/** Longer values exist only to enlarge messages and snapshots, so reports show just their size. */
const MAX_SHOWN_VALUE_BYTES = 16;

function toClientOperation({ request }: StoreRequest): ClientOperation {
  if (request.type === 'range') return { f: 'read', key: text(request.key), value: null };
  if (request.type === 'leaseGet') return { f: 'keep alive', key: `lease ${request.id}`, value: null };
  if (request.type === 'leaseGrant') return { f: 'grant', key: `lease ${request.id}`, value: null };
  if (request.type !== 'put') return { f: request.type, key: '', value: null };
  const { key, value = new Uint8Array() } = request;
  return {
    f: 'write',
    key: text(key),
    value: value.length > MAX_SHOWN_VALUE_BYTES ? `${value.length} bytes` : text(value),
  };
}
