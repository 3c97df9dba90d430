/** Tells a story what a transaction of Polder's client reads and writes, and how each commit ends. */
import type { ReportAction } from '../runtime/host.ts';
import { RECIPE_KEY } from './network/grpc-reports.ts';

type Bytes = string | Uint8Array;
type Span = { readonly prefix: Bytes } | { readonly from: Bytes };
type Write =
  | { readonly type: 'put'; readonly key: Bytes; readonly value: Bytes }
  | { readonly type: 'delete'; readonly span: { readonly from: Bytes } }
  | { readonly type: 'get' | 'txn' };

/** A key, and what a sentence says of it. */
type Access = readonly [key: string, phrase: string];

const MAX_VALUE_LENGTH = 60;

export class TransactionReporter {
  readonly #report: ReportAction;
  /** The reads of the current attempt, by key. */
  readonly #reads = new Map<string, string>();

  constructor(report: ReportAction) {
    this.#report = report;
  }

  onRead(keyOrSpan: Bytes | Span, entries: readonly { readonly text: string }[]): void {
    if (typeof keyOrSpan === 'string' || ArrayBuffer.isView(keyOrSpan)) {
      const [entry] = entries;
      this.#reads.set(
        toText(keyOrSpan),
        `${toText(keyOrSpan)} (${entry === undefined ? 'absent' : quote(entry.text)})`,
      );
      return;
    }
    const [place, key] = 'prefix' in keyOrSpan ? ['under', keyOrSpan.prefix] : ['from', keyOrSpan.from];
    this.#reads.set(toText(key), `the keys ${place} ${toText(key)} (${entries.length})`);
  }

  /** Called if the transaction's function or one of its reads has failed. */
  onAborted(error: unknown): void {
    const reads = this.#takeReads();
    const start =
      reads.length === 0 ? 'gives up a transaction' : `in a transaction reads ${listPhrases(reads)} and gives up`;
    this.#report({ type: 'recipe', data: `${start} with ${quote(String(error))}`, keys: reads.map(([key]) => key) });
  }

  /** The writes are reported before their outcome, because a process may crash after they were applied. */
  onCommit(writes: readonly Write[], committing: Promise<{ readonly succeeded: boolean } | null> | null): void {
    const reads = this.#takeReads();
    const changes = writes.flatMap(describeWrite).filter(isOfProgram);
    const keys = [...reads, ...changes].map(([key]) => key);
    if (keys.length === 0) return;
    const list = (verb: string, accesses: readonly Access[]): string[] =>
      accesses.length === 0 ? [] : [`${verb} ${listPhrases(accesses)}`];
    const data = `in a transaction ${[...list('reads', reads), ...list('writes', changes)].join(' and ')}`;
    const details = { type: 'recipe', keys, writtenKeys: changes.map(([key]) => key), topic: data } as const;
    this.#report({ ...details, data });
    const reportOutcome = (brief: string, isNotable = false): void =>
      this.#report({
        ...details,
        data: `${brief} its transaction on ${keys[0]}`,
        brief: `${brief} it`,
        isNotable,
      });
    committing?.then(
      (result) => reportOutcome(result?.succeeded === true ? 'commits' : 'has a conflict and drops'),
      (error: unknown) =>
        Object(error).outcome === 'notApplied'
          ? reportOutcome('fails to commit')
          : reportOutcome('may or may not have committed', true),
    );
  }

  /** Returns the program's own reads, and leaves none for the next attempt. */
  #takeReads(): Access[] {
    const reads = [...this.#reads].filter(isOfProgram);
    this.#reads.clear();
    return reads;
  }
}

function describeWrite(write: Write): Access[] {
  if (write.type === 'put') return [[toText(write.key), `${toText(write.key)} = ${quote(toText(write.value))}`]];
  return write.type === 'delete' ? [[toText(write.span.from), `a deletion of ${toText(write.span.from)}`]] : [];
}

function listPhrases(accesses: readonly Access[]): string {
  return accesses.map(([, phrase]) => phrase).join(', ');
}

function isOfProgram([key]: Access): boolean {
  return !RECIPE_KEY.test(key);
}

function toText(bytes: Bytes): string {
  return Buffer.from(bytes).toString();
}

function quote(text: string): string {
  return `\`${text.length > MAX_VALUE_LENGTH ? `${text.slice(0, MAX_VALUE_LENGTH)}…` : text}\``;
}
