import { afterKey, spanOf } from '../store/operations.ts';
import type { Bytes, Change, Entry, FoundMany, Span, Store } from '../store/types.ts';
import { Backoff } from '../support/backoff.ts';
import { ClientError } from '../support/error.ts';
import { LinkedController } from '../support/linked-controller.ts';
import { checkOptions } from '../support/options.ts';
import { answered, isPassing, type RecipeContext } from './shared/context.ts';
import type { Pulse } from './shared/health-probe.ts';
import { Latest } from './shared/latest.ts';

/** Entries per read. */
const PAGE = 1_000;
/** The keys of all registered services begin with this. */
export const SERVICES = 'services/';
/** How often a list with missing services is looked at again. */
const CHECK_MS = 1_000;

export type State = ReadonlyMap<string, Entry>;

/** Yields all entries of the span, first at once and then after each change. A slow reader skips states. */
export function follow(
  context: RecipeContext & { readonly pulse: Pulse },
  span: Span,
  options: Parameters<Store['follow']>[1] = {},
): AsyncIterable<State> {
  const from = new TextDecoder().decode(spanOf(span).from);
  checkOptions('follow', options, ['signal']);
  return from.startsWith(SERVICES)
    ? followServices(context, from, span, options.signal)
    : statesOf(context, span, options.signal);
}

export async function* statesOf(
  context: RecipeContext,
  span: Span,
  signal?: AbortSignal,
): AsyncGenerator<State, void, void> {
  const ended = new LinkedController(context.closing, signal);
  const latest = new Latest<State>();
  keepUp(context, span, { signal: ended.signal }, (state) => latest.set(state)).then(
    // The program ended the loop. If the store was closed, changes would be lost silently.
    () => latest.end(signal?.aborted === true || !context.closing.aborted ? {} : { error: context.closing.reason }),
    (error: unknown) => latest.end({ error }),
  );
  try {
    // A copy, because the map changes while the program still uses it.
    for await (const state of latest) yield new Map(state);
  } finally {
    ended.abort();
    ended.release();
  }
}

/** All registered services that match a span. */
class Services extends Map<string, Entry> {
  readonly #pulse: Pulse;
  readonly #registered: State;

  /** `before`: services that are missing now, but perhaps only until they reach the store again. */
  constructor(pulse: Pulse, before: Iterable<readonly [string, Entry]>, registered: State) {
    super([...before, ...registered]);
    this.#pulse = pulse;
    this.#registered = registered;
  }

  get isOld(): boolean {
    return this.size > this.#registered.size || !this.#pulse.isCurrent;
  }
}

/**
 * After an outage, the leases of healthy services have ended, too. So no service disappears from the list before all had time to
 * register again.
 */
async function* followServices(
  context: RecipeContext & { readonly pulse: Pulse },
  key: string,
  span: Span,
  signal: AbortSignal | undefined,
): AsyncGenerator<State, void, void> {
  const { pulse, clock } = context;
  const ended = new LinkedController(signal);
  const states = statesOf(context, span, ended.signal);
  let shown: State = new Map();
  let registered = shown;
  let next: Promise<IteratorResult<State, void>> | null = null;
  pulse.begin(key);
  try {
    for (;;) {
      next ??= states.next();
      const isComplete = shown.size === registered.size;
      const soon = isComplete ? [] : [clock.sleep(CHECK_MS, ended.signal, true)];
      const change = await Promise.race([next, ...soon]);
      if (change !== undefined) {
        if (change.done === true) return;
        registered = change.value;
        next = null;
      } else if (pulse.isRecovering) {
        continue;
      }
      shown = new Services(pulse, pulse.isRecovering ? shown : [], registered);
      yield shown;
    }
  } finally {
    pulse.end(key);
    ended.abort();
    ended.release();
  }
}

/** `changed`: the keys that differ from the state before; null: everything was read again. */
export type OnState = (state: State, revision: number, changed: readonly string[] | null) => void;

interface KnownState {
  readonly state: Map<string, Entry>;
  readonly revision: number;
}

interface KeepUpOptions {
  readonly signal: AbortSignal;
  readonly isBackground?: boolean;
  /** What was just read, so that it is not read again. */
  readonly known?: KnownState;
}

/**
 * Calls `onState` with all entries of the span, and again after each revision that changed them, until `signal` is
 * aborted. It always passes the same map. After a compaction or a restore it reads everything again.
 */
export async function keepUp(
  context: RecipeContext,
  span: Span,
  { signal, isBackground, known }: KeepUpOptions,
  onState: OnState,
): Promise<void> {
  const { store, clock } = context;
  const backoff = new Backoff(clock);
  let begin = known;
  while (!signal.aborted) {
    try {
      const { state, revision } = begin ?? (await readAll(context, span, signal));
      begin = undefined;
      onState(state, revision, null);
      let changes: Change[] = [];
      for await (const change of store.watch(span, { from: revision + 1, signal, isBackground })) {
        changes.push(change);
        if (!change.isLast) continue;
        for (const each of changes) {
          if (each.type === 'put') state.set(each.key, each.entry);
          else state.delete(each.key);
        }
        const changed = changes.map(({ key }) => key);
        changes = [];
        backoff.reset();
        onState(state, change.revision, changed);
      }
    } catch (error) {
      if (signal.aborted) return;
      if (!isPassing(error) && !mustReadAgain(error)) throw error;
      await backoff.wait(signal);
    }
  }
}

/** Reads in pages of one revision, because a single answer could be too large. */
async function readAll(context: RecipeContext, span: Span, signal: AbortSignal): Promise<KnownState> {
  const { store } = context;
  const state = new Map<string, Entry>();
  const { from: first, to } = spanOf(span);
  let from: Bytes = first;
  let revision = 0;
  for (;;) {
    const rest: Span = to === null || to.length === 0 ? { from } : { from, to };
    const options = { signal, limit: PAGE, ...(revision === 0 ? {} : { revision }) };
    const page: FoundMany = await answered(context, signal, () => store.range(rest, options));
    if (revision === 0) revision = page.revision;
    for (const entry of page.entries) state.set(entry.key, entry);
    const last = page.entries.at(-1);
    if (!page.more || last === undefined) return { state, revision };
    from = afterKey(last.keyBytes);
  }
}

/** Whether a watch ended because the changes that it would report next are unknown. */
function mustReadAgain(error: unknown): boolean {
  return error instanceof ClientError && (error.code === 'Compacted' || error.code === 'Reset');
}

/** Waits until one of the keys is deleted after `revision`. May return early, so the caller looks again. */
export function untilDeletion(
  context: RecipeContext,
  which: string | Span,
  revision: number,
  signal: AbortSignal,
): Promise<void> {
  return untilChange(context, which, revision, signal, ({ type }) => type === 'delete');
}

/** As `untilDeletion`, for any change that matches. */
export async function untilChange(
  { store, clock }: RecipeContext,
  which: string | Span,
  revision: number,
  signal: AbortSignal,
  matches: (change: Change) => boolean,
): Promise<void> {
  try {
    for await (const change of store.watch(which, { from: revision + 1, signal })) if (matches(change)) return;
  } catch (error) {
    if (mustReadAgain(error)) return;
    if (!isPassing(error)) throw error;
    await new Backoff(clock).wait(signal);
  }
}

/** For `keepUp`, which reads ranges. */
export function oneKey(key: string): Span {
  return { from: key, to: `${key}\0` };
}
