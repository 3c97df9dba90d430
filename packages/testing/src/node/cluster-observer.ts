/**
 * The simulator's side of `cluster-observer.ts` in `@polder/server`. A cluster of `startCluster` has neither sockets nor
 * files, so a story shows only what this class reports.
 */
import { inspect } from 'node:util';
import type { ProgramAction } from '@polder/core/simulator';
import type { Host, ReportAction } from '../runtime/host.ts';

type Details = Omit<Extract<ProgramAction, { type: 'recipe' }>, 'type' | 'data'>;
type Method = (...args: unknown[]) => unknown;

/** The recipes report their own steps. */
const UNREPORTED_METHODS = new Set([
  'close',
  'lock',
  'lead',
  'leader',
  'queue',
  'rateLimit',
  'breakerVotes',
  'schedule',
]);
/** A story cuts the middle out of a phrase that is much longer than a call and a result of this length. */
const MAX_TEXT_LENGTH = 105;

export class ClusterObserver {
  readonly #host: Host;
  /** The calls whose last outcome is unknown, without the member that got them. */
  readonly #unknownCalls = new Set<string>();

  constructor(host: Host) {
    this.#host = host;
  }

  /** Reports what the program does to the cluster, such as `crashes m1`. A story never omits such a step. */
  reportFault(phrase: string): void {
    report(this.#host.createCallSiteReporter(), () => phrase, { isFault: true });
  }

  /** Reports what a member of the cluster does by itself, such as `becomes the leader`. */
  reportMember(name: string, phrase: string): void {
    report(this.#host.createCallSiteReporter(), () => phrase, { subject: name, isNotable: true });
  }

  /**
   * Makes a client report each call and its outcome, and returns it. It awaits the same promises whether or not a story
   * is being recorded, so that recording does not change the run.
   */
  observeClient<Client extends object>(member: string, client: Client, path = ''): Client {
    for (const [name, value] of Object.entries(client)) {
      if (name === 'registers') this.observeClient(member, value as object, 'registers.');
      if (typeof value !== 'function' || UNREPORTED_METHODS.has(name)) continue;
      const method = (value as Method).bind(client);
      (client as Record<string, Method>)[name] =
        name === 'session'
          ? (...args) => this.observeClient(member, method(...args) as object, 'session.')
          : (...args) => this.#call(member, path + name, method, args);
    }
    return client;
  }

  #call(member: string, name: string, method: Method, args: unknown[]): unknown {
    const reporter = this.#host.createCallSiteReporter();
    const fullCall = reporter === null ? '' : `${name}(${args.map(formatValue).join(', ')})`;
    const call = shorten(fullCall);
    const isRepeated = this.#unknownCalls.delete(fullCall);
    report(reporter, () => `calls \`${call}\` on ${member}${isRepeated ? ' again' : ''}`, { isNotable: isRepeated });
    const onValue = <Value>(value: Value): Value => {
      report(reporter, () => `gets \`${formatResult(value)}\` for \`${call}\` from ${member}`);
      return value;
    };
    const onError = (error: unknown): never => {
      const isUnknown = Object(error).outcome === 'unknown';
      if (isUnknown && reporter !== null) this.#unknownCalls.add(fullCall);
      report(reporter, () => `sees \`${call}\` on ${member} fail with ${formatError(error)}`, { isNotable: isUnknown });
      throw error;
    };
    let result: unknown;
    try {
      result = method(...args);
    } catch (error) {
      return onError(error);
    }
    if (typeof Object(result).then === 'function') return (result as Promise<unknown>).then(onValue, onError);
    if (!(Symbol.asyncIterator in Object(result) && 'next' in Object(result))) return onValue(result);
    const iterator = result as AsyncIterator<unknown>;
    const next = iterator.next.bind(iterator);
    const onNext = (step: IteratorResult<unknown>): IteratorResult<unknown> => {
      if (step.done !== true) onValue(step.value);
      return step;
    };
    return Object.assign(iterator, { next: () => next().then(onNext, onError) });
  }
}

/** The phrase is formatted only while a story is being recorded. */
function report(reporter: ReportAction | null, formatPhrase: () => string, details: Details = {}): void {
  reporter?.({ type: 'recipe', data: formatPhrase(), ...details });
}

function formatError(error: unknown): string {
  const { code, name, outcome } = Object(error) as Record<string, unknown>;
  const kind = typeof code === 'string' ? code : String(name ?? error);
  if (outcome === 'unknown') return `${kind}: its outcome is unknown, so it may have been applied`;
  return outcome === 'notApplied' ? `${kind}: it was not applied` : kind;
}

function formatValue(value: unknown): string {
  const text = typeof value === 'function' ? String(value) : inspect(value, { breakLength: Infinity, depth: 4 });
  return text.replace(/\s*\n\s*/g, ' ').replaceAll('`', "'");
}

/** What a register's read returned, and at which level, comes first, so that shortening cuts only other details. */
function formatResult(result: unknown): string {
  if (!Object.hasOwn(Object(result), 'isDegraded')) return shorten(formatValue(result));
  const fields = ['level', 'isDegraded', 'entry', 'siblings'].filter((field) => field in (result as object));
  return shorten(formatValue({ ...Object.fromEntries(fields.map((field) => [field, null])), ...(result as object) }));
}

function shorten(text: string): string {
  return text.length > MAX_TEXT_LENGTH ? `${text.slice(0, MAX_TEXT_LENGTH)}…` : text;
}
