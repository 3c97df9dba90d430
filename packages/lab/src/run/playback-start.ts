/**
 * Finds the time at which playback of a new run starts. The goal is an election that is easy to follow. The very first
 * election is noisy, because several members often campaign at once. So the first leader is restarted, and playback
 * starts when another member's election timer fires.
 */
import type { Change } from './changes.ts';
import type { Plan } from './messages.ts';
import type { Recording } from './recording.ts';
import { DEFAULT_SETUP, PROTOCOLS } from './setup.ts';

export type PlaybackStart =
  /** Not known yet: more of the run must be simulated. */
  | { readonly type: 'wait' }
  /** Apply these changes to the run, and then search again. */
  | { readonly type: 'change'; readonly atUs: number; readonly changes: readonly Change[] }
  /** Start playback at this time. */
  | { readonly type: 'show'; readonly atUs: number };

/** The first leader is restarted this long after its election. */
const LEADER_RESTART_DELAY_US = 60_000;
/** If nothing has happened by this time, playback starts at time 0. */
const MAX_IDLE_US = 1_000_000;

export function findPlaybackStart(recording: Recording, { setup, changes }: Plan): PlaybackStart {
  if (setup.faultSource === 'hunt') return { type: 'show', atUs: 0 };
  // Users open a trace to see its violation, which is its last event.
  if (setup.faultSource !== 'none')
    return recording.endReason === null ? { type: 'wait' } : { type: 'show', atUs: recording.endUs };
  if (PROTOCOLS[setup.protocol].isShownAsText) return startAtFirstRequest(recording);
  if (setup.variant === 'dare') return startAtFirstWrite(recording);
  const firstElection = recording.markers.find(({ type }) => type === 'elected');
  if (firstElection === undefined || recording.endUs < firstElection.atUs + LEADER_RESTART_DELAY_US)
    return { type: 'wait' };
  // PBFT has a leader from the beginning, and no elections.
  if (setup.protocol === 'pbft') return { type: 'show', atUs: LEADER_RESTART_DELAY_US };
  const { member } = firstElection;
  if (changes.length === 0) {
    const restart = [{ type: 'stop', member } as const, { type: 'start', member } as const];
    return { type: 'change', atUs: firstElection.atUs + LEADER_RESTART_DELAY_US, changes: restart };
  }
  const nextElection = recording.markers.find(
    ({ type, atUs }) => type === 'election' && atUs > firstElection.atUs + LEADER_RESTART_DELAY_US,
  );
  return nextElection === undefined ? { type: 'wait' } : { type: 'show', atUs: nextElection.atUs };
}

/** The Dare (the lab's opening challenge) starts at the first write request. A leader exists by then. */
function startAtFirstWrite({ history, endUs }: Recording): PlaybackStart {
  const firstWrite = history.find(({ f }) => f === 'cas');
  if (firstWrite !== undefined) return { type: 'show', atUs: firstWrite.time };
  return endUs < MAX_IDLE_US ? { type: 'wait' } : { type: 'show', atUs: 0 };
}

/** Starts playback at the first request or message, because leaderless members are mostly idle until then. */
function startAtFirstRequest({ history, messages, endUs }: Recording): PlaybackStart {
  const [atUs] = [history[0]?.time, messages[0]?.sentUs].filter((each) => each !== undefined).sort((a, b) => a - b);
  if (atUs !== undefined) return { type: 'show', atUs };
  return endUs < MAX_IDLE_US ? { type: 'wait' } : { type: 'show', atUs: 0 };
}

/**
 * The precomputed result of `findPlaybackStart` for the Cluster view's default run, so that the page need not search for it.
 */
export const DEFAULT_PLAYBACK_START = { restartUs: 156_699, member: 1, atUs: 291_914 } as const;

export function createDefaultPlan(): Plan {
  const { restartUs: atUs, member } = DEFAULT_PLAYBACK_START;
  const changes = [
    { atUs, change: { type: 'stop', member } },
    { atUs, change: { type: 'start', member } },
  ] as const;
  return { setup: DEFAULT_SETUP, changes, original: null };
}
