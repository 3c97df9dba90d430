/** The lab's PBFT cluster, and the labels of its messages. */

import { describeRequest, longPbft, type PbftProcess } from '@polder/core/protocols/internal';
import { directWorkload, type Json, kv, pbft, scenario } from '@polder/core/simulation';
import type { MemberState } from '../run/recording.ts';
import { type AnyScenario, type AnySpec, CLIENT_COUNT, type Engine, LATENCY } from './engine.ts';
import type { MessageLabel } from './recorder.ts';
import type { ReplicaLog } from './replica-log.ts';

export const TIMING = { viewTimeoutUs: 300_000, longestTimeoutUs: 2_400_000, statusUs: 150_000 };

/** An upper bound on the size of a batch. */
const MAX_BATCH_SIZE = 1_000;

/** The label of each kind of message. Kinds that are not listed get no label. */
const LABELS: Readonly<Record<string, MessageLabel>> = {
  request: { label: 'please', category: 'quiet' },
  prepare: { label: '', category: 'ask' },
  commit: { label: 'agreed', category: 'yes' },
  viewChange: { label: 'next?', category: 'ask' },
  newView: { label: 'I lead', category: 'entry' },
};

export const engine: Engine = {
  createCluster: (members) => {
    const workload = kv.registers();
    return scenario({
      replicas: pbft(members, { byzantine: [], timing: TIMING }),
      clients: CLIENT_COUNT,
      latency: LATENCY,
      timeScaleUs: TIMING.viewTimeoutUs,
    }).workload(directWorkload(workload.name, workload.model, (context) => workload.begin(context)))
      .spec as unknown as AnySpec;
  },
  loadCampaigns: () => Promise.resolve({ pbft: () => longPbft() as unknown as AnyScenario }),
  labelMessage: (_, sender, kind, content, receiver) => {
    // Byzantine members also send undecodable messages.
    if (content === null) return { label: '', category: 'quiet' };
    if (kind === 'proposal')
      return {
        label: formatBatch((content as { batch: readonly Json[] }).batch.map(formatOperation)),
        category: 'entry',
      };
    if (kind === 'reply') return labelReply(content);
    // A prepare message to the primary gets no label, because the primary made the proposal itself.
    if (kind === 'prepare' && receiver.role !== 'leader')
      return { label: formatPrepare(sender, content), category: 'ask' };
    return LABELS[kind] ?? { label: '', category: 'quiet' };
  },
  readLog,
  getQuorumRule: (members) => ({ electedBy: 'vote', quorum: quorumSize(members) }),
  toMemberState: ({ view, executed, primary }) => ({
    term: Number(view),
    commitIndex: Number(executed),
    leader: Number(primary),
  }),
};

/**
 * Returns the quorum size. Any two quorums share an honest member, provided that fewer than a third of the members are
 * Byzantine.
 */
function quorumSize(members: number): number {
  return Math.floor((members + Math.floor((members - 1) / 3)) / 2) + 1;
}

/** The operations of one batch share a sequence number n, so they get fractional indexes between n - 1 and n. */
function readLog(process: object): ReplicaLog {
  const { host } = process as PbftProcess;
  const snapshotIndex = host.status().stable;
  const entries = host
    .listBatches()
    .filter(({ sequence }) => sequence > snapshotIndex)
    .flatMap(({ sequence, view, requests }) =>
      requests.map((request, i) => ({
        index: sequence - 1 + (i + 1) / MAX_BATCH_SIZE,
        term: view,
        text: formatOperation(describeRequest(request)),
      })),
    );
  return { snapshotIndex, entries };
}

/** Labels a prepare message with the operations that its digest stands for. */
function formatPrepare({ log }: MemberState, content: Json): string {
  const { sequence } = content as { readonly sequence: number };
  const operations = formatBatch(
    log.filter(({ index }) => index > sequence - 1 && index <= sequence).map(({ text }) => text),
  );
  return operations === '' ? '' : `${operations}?`;
}

/** Returns the label of a batch. Reads are ordered in the log too, as entries with empty text. */
function formatBatch(texts: readonly string[]): string {
  return texts.map((text) => (text === '' ? 'read' : text)).join(', ');
}

function labelReply(content: Json): MessageLabel {
  const { result } = content as { readonly result: string };
  return { label: result === 'fail' ? 'failed' : `x=${result}`, category: 'ack' };
}

function formatOperation(operation: Json): string {
  if (!Array.isArray(operation)) return 'nonsense';
  const [f, key, value] = operation.map((each) => (typeof each === 'string' ? each : JSON.stringify(each)));
  if (f === 'read') return '';
  return f === 'write' ? `${key}=${value}` : `${f} ${key}`;
}
