/** The lab's Raft cluster, and the labels of its messages. */
import { decodeFrame, type RaftMessage, raftCodec } from '@polder/core/internal';
import { raftWithoutExplorer } from '@polder/core/protocols/internal';
import { kvRegisters, type RaftSimulationOptions, type RaftTypes, type Spec } from '@polder/core/simulation';
import { createSpec } from '@polder/core/simulation/internal';
import type { MemberState } from '../run/recording.ts';
import { type AnySpec, CLIENT_COUNT, type Engine, type Instrumentation, LATENCY, TIMING } from './engine.ts';
import { formatCommand, formatEntries } from './entry-text.ts';
import { createTracingOptions } from './instrumented-store.ts';
import type { MessageLabel } from './recorder.ts';
import { readStoreLog } from './replica-log.ts';

/** Returns simulation options that make the members report to the recorder. */
export const createRaftOptions = ({ getRecorder, bug }: Instrumentation): RaftSimulationOptions => {
  const isGrantedVote = (message: RaftMessage, role: string): boolean =>
    message.type === 'voteReply' && message.granted && role === (message.preVote ? 'precandidate' : 'candidate');
  return createTracingOptions(getRecorder, isGrantedVote, bug);
};

/**
 * Returns a cluster as a plain `Spec`. It avoids `Scenario` and `raft()`, which would pull the multi-seed runner, the
 * shrinker and the model checker into the initial bundle.
 */
export function createCluster(
  members: number,
  instrumentation: Instrumentation,
  overrides: RaftSimulationOptions = {},
  { mayStop = false } = {},
): Spec<RaftTypes> {
  const spec = createSpec<RaftTypes>({
    mayStop,
    replicas: raftWithoutExplorer(members, { timing: TIMING, ...createRaftOptions(instrumentation), ...overrides }),
    clients: CLIENT_COUNT,
    latency: LATENCY,
    timeScaleUs: TIMING.electionTimeoutUs,
  });
  return { ...spec, workload: kvRegisters() };
}

/** The only invariant that is checked when a lesson deliberately breaks the others. */
export const ONLY_ELECTION_SAFETY: ReadonlySet<string> = new Set(['Election Safety']);

export const engine: Engine = {
  createCluster: (members, instrumentation) => createCluster(members, instrumentation) as unknown as AnySpec,
  readLog: readStoreLog,
  loadCampaigns: async () => (await import('./raft-campaigns.ts')).campaigns,
  labelMessage: (frame, sender, _, __, receiver) =>
    labelMessage(decodeFrame(raftCodec, frame).message, sender, receiver),
};

/** Whether one of the user's reads is pending at this member. */
const hasPendingRead = ({ read }: MemberState): boolean => read?.answer === null;

function labelMessage(message: RaftMessage, sender: MemberState, receiver: MemberState): MessageLabel {
  switch (message.type) {
    case 'requestVote':
      return { label: message.preVote ? 'may I?' : 'vote?', category: 'ask' };
    case 'voteReply':
      if (!message.granted) return { label: 'no', category: 'no' };
      return { label: message.preVote ? 'you may' : 'yes', category: 'yes' };
    case 'suspectVoteReply':
      return { label: 'if all agree', category: 'yes' };
    case 'append': {
      const label = formatEntries(message.entries);
      if (label !== '') return { label, category: 'entry' };
      return { label: hasPendingRead(sender) ? 'do I lead?' : '', category: 'lead' };
    }
    case 'appended': {
      const ackedEntries = sender.log.filter(({ index }) => index > sender.commitIndex && index <= message.matchIndex);
      if (ackedEntries.some(({ text }) => text !== '')) return { label: 'got it', category: 'ack' };
      return hasPendingRead(receiver) ? { label: 'yes', category: 'ack' } : { label: '', category: 'quiet' };
    }
    case 'conflict':
      return { label: 'no match', category: 'no' };
    case 'forward':
      return { label: message.proposals.map(({ command }) => formatCommand(command)).join(', '), category: 'entry' };
    case 'snapshotChunk':
      return { label: 'snapshot', category: 'entry' };
    case 'timeoutNow':
      return { label: 'take over', category: 'ask' };
    default:
      return { label: '', category: 'quiet' };
  }
}
