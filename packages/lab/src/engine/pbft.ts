/** The lab's PBFT cluster, and the labels of its messages. */
import { direct, type Json, kv, longPbft, pbft, scenario } from '@polder/core/simulation';
import type { LogEntry, MemberState } from '../run/recording.ts';
import { type AnyScenario, type AnySpec, CLIENTS, type Engine, LATENCY } from './engine.ts';
import type { MessageLabel } from './recorder.ts';

export const TIMING = { viewTimeoutUs: 300_000, longestTimeoutUs: 2_400_000, statusUs: 150_000 };

/** An upper bound on the size of a batch. */
const BATCH_MAX = 1_000;

/** The label of each kind of message. Kinds that are not listed get no label. */
const LABELS: Readonly<Record<string, MessageLabel>> = {
  request: { word: 'please', tone: 'quiet' },
  prepare: { word: '', tone: 'ask' },
  commit: { word: 'agreed', tone: 'yes' },
  viewChange: { word: 'next?', tone: 'ask' },
  newView: { word: 'I lead', tone: 'entry' },
};

export const engine: Engine = {
  cluster: (members) => {
    const workload = kv.registers();
    return scenario({
      replicas: pbft(members, { byzantine: [], timing: TIMING }),
      clients: CLIENTS,
      latency: LATENCY,
      paceUs: TIMING.viewTimeoutUs,
    }).workload(direct(workload.name, workload.model, (choice) => workload.begin(choice))).spec as unknown as AnySpec;
  },
  campaigns: () => Promise.resolve({ pbft: () => longPbft() as unknown as AnyScenario }),
  labelMessage: (_, sender, kind, content, receiver) => {
    // Byzantine members also send undecodable messages.
    if (content === null) return { word: '', tone: 'quiet' };
    if (kind === 'proposal') return { word: formatBatch(extractEntries(content)), tone: 'entry' };
    if (kind === 'reply') return labelReply(content);
    // Prepares sent to the primary stay unlabelled, because the primary made the proposal itself.
    if (kind === 'prepare' && receiver.role !== 'leader') return { word: formatPrepare(sender, content), tone: 'ask' };
    return LABELS[kind] ?? { word: '', tone: 'quiet' };
  },
  extractEntries,
  getQuorumRule: (members) => ({ by: 'vote', quorum: quorumSize(members) }),
  toMemberState: ({ view, executed, primary }) => ({
    term: Number(view),
    commitIndex: Number(executed),
    leader: Number(primary),
  }),
};

/** Returns the quorum size at which any two quorums share an honest member, if fewer than a third are Byzantine. */
function quorumSize(members: number): number {
  return Math.floor((members + Math.floor((members - 1) / 3)) / 2) + 1;
}

/**
 * Returns the log entries in a message. Only the primary's proposal contains operations. The operations of one batch
 * share a sequence number n, so they get fractional indexes between n - 1 and n.
 */
function extractEntries(content: Json): LogEntry[] {
  if (content === null || typeof content !== 'object' || !('batch' in content) || !('view' in content)) return [];
  const { batch, sequence, view } = content as { batch: readonly Json[]; sequence: number; view: number };
  const labels = batch.map((each) => (Array.isArray(each) ? formatOperation(each) : 'nonsense'));
  return labels.map((text, i) => ({ index: sequence - 1 + (i + 1) / BATCH_MAX, term: view, text }));
}

/** Labels a prepare message with the operations that its digest stands for. */
function formatPrepare({ log }: MemberState, content: Json): string {
  const { sequence } = content as { readonly sequence: number };
  const operations = formatBatch(log.filter(({ index }) => index > sequence - 1 && index <= sequence));
  return operations === '' ? '' : `${operations}?`;
}

/** Returns the label of a batch. Reads are ordered in the log too, as entries with empty text. */
function formatBatch(entries: readonly LogEntry[]): string {
  return entries.map(({ text }) => (text === '' ? 'read' : text)).join(', ');
}

function labelReply(content: Json): MessageLabel {
  const { result } = content as { readonly result: string };
  return { word: result === 'fail' ? 'failed' : `x=${result}`, tone: 'got' };
}

function formatOperation(operation: readonly Json[]): string {
  const [f, key, value] = operation.map((each) => (typeof each === 'string' ? each : JSON.stringify(each)));
  if (f === 'read') return '';
  return f === 'write' ? `${key}=${value}` : `${f} ${key}`;
}
