/**
 * Runs inside the lab's page, and measures the page's rendering code frame by frame. The rendered cluster is larger
 * than the simulator supports.
 */
import { render } from 'preact';
import { linksIsolating } from '../../packages/lab/src/ring/partition.ts';
import { Ring } from '../../packages/lab/src/ring/ring.tsx';
import { playbackSpeedAt } from '../../packages/lab/src/run/playback-speed.ts';
import { type MemberState, type RecordedMessage, Recording } from '../../packages/lab/src/run/recording.ts';
import { sceneAt } from '../../packages/lab/src/run/scene.ts';

export interface FrameOptions {
  readonly members: number;
  /** Number of messages in flight. */
  readonly inFlight: number;
  readonly frames: number;
  /** Whether the network is partitioned into two halves. */
  readonly isPartitioned: boolean;
}

const LATENCY_US = 13_000;
const HEARTBEAT_US = 40_000;
const ELECTION_TIMEOUT_US = 240_000;
/** Initial frames that are excluded from the measurement, to let the JIT warm up. */
const WARM_UP_FRAMES = 60;
const FRAME_SECONDS = 1 / 60;

/** Returns each frame's time in milliseconds: scene computation, rendering and layout. */
async function measureFrameTimes({ members, inFlight, frames, isPartitioned }: FrameOptions): Promise<number[]> {
  const stage = document.querySelector('.stage');
  if (stage === null) throw new Error('The page has no .stage element.');
  const container = document.createElement('div');
  container.className = 'stage';
  stage.replaceChildren(container);
  const recording = buildRecording(members, inFlight, isPartitioned);
  const times: number[] = [];
  let atUs = LATENCY_US;
  for (let frame = 0; frame < WARM_UP_FRAMES + frames; frame++) {
    await new Promise(requestAnimationFrame);
    const startMs = performance.now();
    const playbackSpeed = playbackSpeedAt(recording, atUs);
    const scene = sceneAt(recording, atUs, playbackSpeed);
    render(<Ring scene={scene} />, container);
    container.getBoundingClientRect();
    if (frame >= WARM_UP_FRAMES) times.push(performance.now() - startMs);
    atUs += playbackSpeed * FRAME_SECONDS;
    if (scene.messagesInFlight.length < inFlight * 0.95)
      throw new Error(`Only ${scene.messagesInFlight.length} messages are in flight.`);
  }
  const drawnCount = container.querySelectorAll('.replica').length;
  if (drawnCount !== members) throw new Error(`The picture shows ${drawnCount} replicas instead of ${members}.`);
  render(null, container);
  return times;
}

/**
 * Builds a recording of a leader that replicates an entry. The recording lasts a few hundred frames, and always has
 * `inFlight` messages in flight.
 */
function buildRecording(size: number, inFlight: number, isPartitioned: boolean): Recording {
  const recording = new Recording(size);
  const endUs = 20 * LATENCY_US;
  const ids = Array.from({ length: size }, (_, i) => i + 1);
  const log = [1, 2].map((index) => ({ index, term: 2, text: `x=${index}` }));
  const createMemberState = (id: number): MemberState => ({
    atUs: 0,
    up: true,
    paused: false,
    role: id === 1 ? 'leader' : 'follower',
    term: 2,
    leader: 1,
    votes: [],
    log,
    commitIndex: 1,
  });
  const timers = ids.flatMap((id) =>
    Array.from({ length: Math.ceil(endUs / HEARTBEAT_US) }, (_, beat) => {
      const atUs = beat * HEARTBEAT_US;
      return [id, { atUs, deadlineUs: atUs + ELECTION_TIMEOUT_US }] as const;
    }),
  );
  const messages = Array.from({ length: (inFlight * endUs) / LATENCY_US }, (_, id): RecordedMessage => {
    const sentUs = (id * LATENCY_US) / inFlight;
    const follower = 2 + (id % (size - 1));
    const isResponse = id % 2 === 1;
    return {
      id,
      from: isResponse ? follower : 1,
      to: isResponse ? 1 : follower,
      sentUs,
      arrivesUs: [sentUs + LATENCY_US],
      lost: null,
      rescheduledAt: null,
      kind: 'append',
      label: isResponse ? 'got it' : 'x=2',
      category: isResponse ? 'ack' : 'entry',
      fields: [],
    };
  });
  recording.add({
    endUs,
    eventTimesUs: [],
    hashes: [],
    members: ids.map((id) => [id, createMemberState(id)]),
    timers,
    messages,
    rescheduled: [],
    partitions: isPartitioned ? [{ atUs: 0, links: linksIsolating(ids.slice(size / 2), size) }] : [],
    markers: [],
    faults: [],
    history: [],
    ending: null,
  });
  return recording;
}

Object.assign(globalThis, { measureFrameTimes });
