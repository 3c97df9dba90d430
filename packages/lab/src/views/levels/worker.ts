/** Web Worker that simulates the register. It posts each snapshot of the replicas as soon as the snapshot is ready. */
import type { Plan } from './actions.ts';
import { type Latencies, measureLatencies } from './quorums.ts';
import { RegisterCluster, type RegisterSnapshot } from './register-cluster.ts';

export interface WorkerRequest {
  /** Responses carry this ID, so that the page can match them to their plan. */
  readonly id: number;
  /** The cluster size and the user's actions to simulate. */
  readonly plan: Plan;
}

export type WorkerResponse =
  | { readonly type: 'snapshot'; readonly id: number; readonly snapshot: RegisterSnapshot }
  | { readonly type: 'latencies'; readonly members: number; readonly latencies: Latencies };

let simulation: { readonly members: number; readonly registers: RegisterCluster } | null = null;
let playback: { readonly id: number; readonly snapshots: Iterator<RegisterSnapshot> } | null = null;
const { port1, port2 } = new MessageChannel();
port1.onmessage = postNextSnapshot;

addEventListener('message', ({ data: { id, plan } }: MessageEvent<WorkerRequest>) => {
  const { members, actions } = plan;
  const isIdle = playback === null;
  if (simulation?.members !== members) {
    simulation = { members, registers: new RegisterCluster(members) };
    post({ type: 'latencies', members, latencies: measureLatencies(members) });
  }
  playback = { id, snapshots: simulation.registers.play(actions) };
  if (isIdle) port2.postMessage(null);
});

/** Posts one snapshot, then yields to the event loop so that a new request from the page can take over. */
function postNextSnapshot(): void {
  if (playback === null) return;
  const { id, snapshots } = playback;
  const { done, value } = snapshots.next();
  if (done === true) {
    playback = null;
    return;
  }
  post({ type: 'snapshot', id, snapshot: value });
  port2.postMessage(null);
}

function post(message: WorkerResponse): void {
  postMessage(message);
}
