/** The lab's Multi-Paxos cluster, and the labels of its messages. */
import { decodeFrame, type PaxosMessage, paxosCodec } from '@polder/core';
import { generalPaxos, kv, type PaxosSimulationOptions, paxos, paxosStorm, scenario } from '@polder/core/simulation';
import type { MemberState } from '../run/recording.ts';
import { type AnyScenario, type AnySpec, CLIENTS, type Engine, LATENCY, type RecorderHook, TIMING } from './engine.ts';
import { formatCommand, formatEntries } from './entry-text.ts';
import type { MessageLabel } from './recorder.ts';
import { tapOptions } from './tapped-store.ts';

type Sabotage = NonNullable<PaxosSimulationOptions['sabotage']>;

/** Returns simulation options that make the members report to the recorder. */
export const createPaxosOptions = (tap: RecorderHook, bug?: Sabotage): PaxosSimulationOptions => {
  const isVote = (message: PaxosMessage, role: string): boolean => message.type === 'promise' && role === 'candidate';
  return tapOptions(tap, isVote, bug);
};

export const engine: Engine = {
  cluster: (members, { tap }) =>
    scenario({
      replicas: paxos(members, { timing: TIMING, ...createPaxosOptions(tap) }),
      clients: CLIENTS,
      latency: LATENCY,
      paceUs: TIMING.electionTimeoutUs,
    }).workload(kv.registers()).spec as unknown as AnySpec,
  campaigns: () =>
    Promise.resolve({
      paxos: ({ tap }) => generalPaxos(createPaxosOptions(tap)) as unknown as AnyScenario,
      'paxos-storm': ({ tap }) => paxosStorm(createPaxosOptions(tap)) as unknown as AnyScenario,
    }),
  getQuorumRule: () => ({ by: 'promise' }),
  labelMessage: (frame, sender) => labelMessage(decodeFrame(paxosCodec, frame).message, sender),
};

function labelMessage(message: PaxosMessage, sender: MemberState): MessageLabel {
  switch (message.type) {
    case 'prepare':
      return { word: 'promise?', tone: 'ask' };
    case 'promise':
      return { word: 'yes', tone: 'yes' };
    case 'preempted':
      return { word: 'no', tone: 'no' };
    case 'accept': {
      const word = formatEntries(message.entries);
      return { word, tone: word === '' ? 'lead' : 'entry' };
    }
    case 'accepted': {
      const ackedEntries = sender.log.filter(({ index }) => index >= message.firstIndex && index <= message.lastIndex);
      return ackedEntries.some(({ text }) => text !== '')
        ? { word: 'got it', tone: 'got' }
        : { word: '', tone: 'quiet' };
    }
    case 'forward':
      return { word: message.proposals.map(({ command }) => formatCommand(command)).join(', '), tone: 'entry' };
    case 'takeOver':
      return { word: 'take over', tone: 'ask' };
    case 'snapshotChunk':
      return { word: 'snapshot', tone: 'entry' };
    default:
      return { word: '', tone: 'quiet' };
  }
}
