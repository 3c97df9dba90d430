/**
 * The simulator's side of `cluster-observer.ts` in `@polder/server`. Of a cluster inside a program, a story shows only
 * what this class reports.
 */
import { inspect } from 'node:util';
import { promiseHooks } from 'node:v8';
import type { Host, ReportAction } from '../runtime/host.ts';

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
  'transact',
]);
/** The methods of a store whose first argument is a key. */
const KEY_METHODS = new Set(['get', 'put', 'delete']);
/** A story cuts the middle out of a phrase that is much longer than a call and a result of this length. */
const MAX_TEXT_LENGTH = 105;

export class ClusterObserver {
  /** What stories call the cluster, or null if it is the only one so far. */
  readonly title: string | null;
  readonly members = new WeakSet<object>();
  readonly #host: Host;
  readonly #hiddenDirectories = new Set<string>();
  readonly #hiddenPorts = new Set<number>();
  /** The calls whose last outcome is unknown, without the member that got them. */
  readonly #unknownCalls = new Set<string>();
  #watchers: WeakMap<object, Promise<unknown>> | null = null;

  constructor(host: Host, title: string | null) {
    this.#host = host;
    this.title = title;
  }

  /** Says to which cluster a member or a partition belongs. */
  label(text: string): string {
    return this.title === null ? text : `${text} of ${this.title}`;
  }

  /** Leaves the members' data directories and their connections to each other out of stories. */
  hide(directories: readonly string[], ports: readonly number[]): void {
    for (const directory of directories) this.#hiddenDirectories.add(`${directory}/`);
    for (const port of ports) this.#hiddenPorts.add(port);
  }

  isHidden(action: Parameters<ReportAction>[0]): boolean {
    if (action.type === 'socket')
      return action.route?.split(' ').some((end) => this.#hiddenPorts.has(Number(end.split(':')[1]))) === true;
    if (action.type !== 'file') return false;
    return [...this.#hiddenDirectories].some((directory) => `${action.path}/`.startsWith(directory));
  }

  /** Reports what the program does to the cluster, such as `crashes m1`. A story never omits such a step. */
  reportFault(phrase: string): void {
    this.#host.createCallSiteReporter()?.({ type: 'recipe', data: phrase, isFault: true });
  }

  /** Reports what a member of the cluster does by itself, such as `becomes the leader`. */
  reportMember(name: string, phrase: string): void {
    this.#host.createCallSiteReporter()?.({ type: 'recipe', data: phrase, subject: this.label(name), isNotable: true });
  }

  /**
   * Makes a client report each call and its outcome while a story is being recorded, and returns it. `member` is null
   * if the client has none of its own.
   */
  observeClient<Client extends object>(member: string | null, client: Client, path = ''): Client {
    const where = member === null ? (this.title ?? 'the cluster') : this.label(member);
    for (const [name, value] of Object.entries(client)) {
      if (name === 'registers') this.observeClient(member, value as object, 'registers.');
      if (typeof value !== 'function' || UNREPORTED_METHODS.has(name)) continue;
      const method = (value as Method).bind(client);
      (client as Record<string, Method>)[name] =
        name === 'session'
          ? (...args) => this.observeClient(member, method(...args) as object, 'session.')
          : (...args) => this.#call(where, path + name, method, args);
    }
    return client;
  }

  /** Like `observeClient`, for the named methods of an embedded member and of its sessions. */
  observeMember(member: { readonly name: string }, methods: readonly string[]): void {
    this.members.add(member);
    const observe = (target: object, path: string): void => {
      for (const name of methods.filter((each) => each in target)) {
        const method = (Reflect.get(target, name) as Method).bind(target);
        const call: Method = (...args) => this.#call(this.label(member.name), path + name, method, args);
        const openSession: Method = async (...args) => {
          const session = (await method(...args)) as object;
          observe(session, 'session.');
          return session;
        };
        Reflect.set(target, name, name === 'session' ? openSession : call);
      }
    };
    observe(member, '');
  }

  #call(member: string, name: string, method: Method, args: unknown[]): unknown {
    const report = this.#host.createCallSiteReporter();
    if (report === null) return method(...args);
    const fullCall = `${name}(${args.map(formatValue).join(', ')})`;
    const call = shorten(fullCall);
    const isRepeated = this.#unknownCalls.delete(fullCall);
    const key: unknown = KEY_METHODS.has(name) ? (Object(args[0]).prefix ?? args[0]) : undefined;
    const keys = typeof key === 'string' ? [key] : [];
    const details = { type: 'recipe', topic: fullCall, keys, writtenKeys: name === 'get' ? [] : keys } as const;
    report({
      ...details,
      data: `calls \`${call}\` on ${member}${isRepeated ? ' again' : ''}`,
      isNotable: isRepeated,
    });
    const onValue = (value: unknown): void =>
      report({
        ...details,
        data: `gets \`${formatResult(value)}\` for \`${call}\` from ${member}`,
        brief: `gets \`${formatResult(value)}\``,
        isNotable: isRepeated,
      });
    const onError = (error: unknown): never => {
      const isNotable = Object(error).outcome === 'unknown';
      if (isNotable) this.#unknownCalls.add(fullCall);
      report({ ...details, data: `sees \`${call}\` on ${member} fail with ${formatError(error)}`, isNotable });
      throw error;
    };
    let result: unknown;
    try {
      result = method(...args);
    } catch (error) {
      return onError(error);
    }
    if (typeof Object(result).then === 'function') return this.#watch(result as Promise<unknown>, onValue, onError);
    if (Symbol.asyncIterator in Object(result) && 'next' in Object(result)) {
      const next = (result as AsyncIterator<unknown>).next.bind(result);
      const onNext = (step: IteratorResult<unknown>): void => void (step.done === true || onValue(step.value));
      return Object.assign(result as object, { next: () => this.#watch(next(), onNext, onError) });
    }
    onValue(result);
    return result;
  }

  /**
   * Returns the same promise, because another one would settle later. Watching it counts as handling its rejection, so
   * the watcher's own promise stays unhandled until the program handles the original.
   */
  #watch<Value>(
    promise: Promise<Value>,
    onValue: (value: Value) => void,
    onError: (error: unknown) => never,
  ): Promise<Value> {
    if (this.#watchers === null) {
      const watchers = (this.#watchers = new WeakMap());
      const stop = promiseHooks.onInit((_, parent) => void watchers.get(parent)?.catch(() => undefined));
      this.#host.afterRun(async () => void stop());
    }
    this.#watchers.set(promise, promise.then(onValue, onError));
    return promise;
  }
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
