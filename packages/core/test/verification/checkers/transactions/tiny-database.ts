/** A minimal test database. It runs interleaved clients at a given isolation level, and records their history. */
import type { RecordedOperation } from '../../../../src/verification/checkers/recorded.ts';

export type Isolation =
  'serial' | 'stale-reads' | 'session-reads' | 'snapshot-isolation' | 'read-committed' | 'dirty-writes';

type List = readonly number[];
type State = ReadonlyMap<string, List>;
type MicroOperation = ['append' | 'w' | 'r', string, unknown];

interface Client {
  readonly process: number;
  steps: MicroOperation[];
  executedSteps: MicroOperation[];
  snapshot: State;
  snapshotVersion: number;
  pendingWrites: Map<string, List>;
  invokedAt: number;
  /** The database version that the client's last successful transaction wrote, or read if it was read-only. */
  lastCommit: number;
}

export interface RunOptions {
  readonly isolation: Isolation;
  readonly type: 'list-append' | 'register';
  readonly clients: number;
  readonly transactions: number;
  readonly keys: number;
  readonly failPercent: number;
  readonly noResponsePercent: number;
}

/** `randomInt(bound)` is the only source of randomness. A register is modeled as a list whose last element is its value. */
export function runTinyDatabase(options: RunOptions, randomInt: (bound: number) => number): RecordedOperation[] {
  const history: RecordedOperation[] = [];
  const versions: State[] = [new Map()];
  const clients = Array.from({ length: options.clients }, (_, process) => idleClient(process));
  let startedCount = 0;
  let time = 0;
  let nextValue = 1;
  const currentState = (): State => versions.at(-1) as State;

  const begin = (client: Client): void => {
    startedCount++;
    client.invokedAt = time++;
    client.executedSteps = [];
    client.pendingWrites = new Map();
    client.steps = Array.from({ length: 1 + randomInt(3) }, (): MicroOperation => {
      const key = `k${randomInt(options.keys)}`;
      if (randomInt(2) === 0) return ['r', key, null];
      return [options.type === 'list-append' ? 'append' : 'w', key, nextValue++];
    });
    const readOnly = client.steps.every(([f]) => f === 'r');
    const oldestVersion = options.isolation === 'session-reads' ? client.lastCommit : 0;
    const isStale = readOnly && (options.isolation === 'stale-reads' || options.isolation === 'session-reads');
    client.snapshotVersion = isStale ? oldestVersion + randomInt(versions.length - oldestVersion) : versions.length - 1;
    client.snapshot = versions[client.snapshotVersion] as State;
  };

  const readBaseValue = (client: Client, key: string): List => {
    const readsLatest = options.isolation === 'read-committed' || options.isolation === 'dirty-writes';
    return (readsLatest ? currentState() : client.snapshot).get(key) ?? [];
  };

  const step = (client: Client): void => {
    const [f, key, value] = client.steps[client.executedSteps.length] as MicroOperation;
    const ownWrites = client.pendingWrites.get(key) ?? [];
    if (f !== 'r') {
      client.pendingWrites.set(key, [...ownWrites, value as number]);
      if (options.isolation === 'dirty-writes')
        versions.push(withAppended(currentState(), new Map([[key, [value as number]]])));
      client.executedSteps.push([f, key, value]);
      return;
    }
    const list =
      options.isolation === 'dirty-writes' ? readBaseValue(client, key) : [...readBaseValue(client, key), ...ownWrites];
    client.executedSteps.push(['r', key, options.type === 'list-append' ? list : (list.at(-1) ?? null)]);
  };

  const end = (client: Client): void => {
    const hasConflict =
      options.isolation === 'snapshot-isolation' &&
      [...client.pendingWrites.keys()].some(
        (key) => (currentState().get(key) ?? []).length > (client.snapshot.get(key) ?? []).length,
      );
    const roll = randomInt(100);
    const shouldCommit = !hasConflict && roll >= options.failPercent;
    const isIndeterminate = randomInt(100) < options.noResponsePercent;
    if (shouldCommit && options.isolation !== 'dirty-writes' && client.pendingWrites.size > 0) {
      versions.push(withAppended(currentState(), client.pendingWrites));
    }
    const outcome = isIndeterminate ? 'info' : shouldCommit ? 'ok' : 'fail';
    if (outcome === 'ok')
      client.lastCommit = client.pendingWrites.size > 0 ? versions.length - 1 : client.snapshotVersion;
    history.push({
      process: client.process,
      f: 'txn',
      key: '',
      value: outcome === 'ok' ? client.executedSteps : client.steps,
      outcome,
      invokedAt: client.invokedAt,
      completedAt: outcome === 'info' ? Number.POSITIVE_INFINITY : time,
    });
    time++;
    client.steps = [];
  };

  const isSerial = ['serial', 'stale-reads', 'session-reads'].includes(options.isolation);
  for (;;) {
    const busyClients = clients.filter((client) => client.steps.length > 0);
    const idleClients =
      startedCount < options.transactions ? clients.filter((client) => client.steps.length === 0) : [];
    const runnable = isSerial && busyClients.length > 0 ? busyClients : [...busyClients, ...idleClients];
    if (runnable.length === 0) break;
    const client = runnable[randomInt(runnable.length)] as Client;
    if (client.steps.length === 0) begin(client);
    else if (client.executedSteps.length < client.steps.length) step(client);
    else end(client);
  }
  return history.sort((a, b) => a.invokedAt - b.invokedAt);
}

function idleClient(process: number): Client {
  const emptyState = {
    steps: [],
    executedSteps: [],
    snapshot: new Map(),
    snapshotVersion: 0,
    pendingWrites: new Map(),
  };
  return { process, ...emptyState, invokedAt: 0, lastCommit: 0 };
}

function withAppended(state: State, ownWrites: ReadonlyMap<string, List>): State {
  const next = new Map(state);
  for (const [key, list] of ownWrites) next.set(key, [...(next.get(key) ?? []), ...list]);
  return next;
}
