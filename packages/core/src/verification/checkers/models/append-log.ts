import { canonicalJson } from '../history.ts';
import { ALWAYS_MUTATES, type Call, IMPOSSIBLE, type Impossible, type Model, READS } from './model.ts';
import { validateEcho } from './registers.ts';

/** A log as a persistent linked list. Logs share common prefixes, so appending takes constant time. */
class LogNode {
  readonly parent: LogNode | null;
  readonly value: string;
  readonly length: number;
  readonly #children = new Map<string, LogNode>();

  constructor(parent: LogNode | null, value: string) {
    this.parent = parent;
    this.value = value;
    this.length = parent === null ? 0 : parent.length + 1;
  }

  append(value: string): LogNode {
    let next = this.#children.get(value);
    if (next === undefined) {
      next = new LogNode(this, value);
      this.#children.set(value, next);
    }
    return next;
  }
}

/**
 * Stands for the end of the log in the dependencies between operations (see `Model.gives`). It is not valid JSON, so it
 * cannot collide with a value.
 */
const LOG_END_SENTINEL = 'end';

/** The model of an append-only log. `append v` adds a value, and `read` returns the whole list in order. */
export const APPEND_LOG: Model<LogNode> = {
  name: 'append-log',
  functions: { read: READS, append: ALWAYS_MUTATES },
  partitioned: true,
  initial: () => new LogNode(null, ''),
  holding(value: unknown): LogNode | Impossible {
    if (value !== null && !Array.isArray(value)) return IMPOSSIBLE;
    return toElements(value).reduce<LogNode>((log, each) => log.append(canonicalJson(each)), new LogNode(null, ''));
  },
  identity: (state) => state,
  step(state: LogNode, call: Call): LogNode | Impossible {
    if (call.f === 'append') return state.append(canonicalJson(call.argument));
    return call.result === undefined || hasValues(state, toElements(call.result)) ? state : IMPOSSIBLE;
  },
  complaint({ f, argument, result }: Call): string | null {
    if (f === 'append') {
      return argument === undefined ? 'appends no value: specify the value' : validateEcho(f, argument, result);
    }
    if (result === undefined || result === null || Array.isArray(result)) return null;
    return 'reads something other than a list: write the whole log as a list, or choose the "text" model';
  },
  // Search hints: the values that a call produces (`gives`) and consumes (`takes`), and whether it can be postponed.
  // An append can be postponed past reads but not past other appends, because the log records their order.
  gives: (call) => (call.f === 'append' ? [canonicalJson(call.argument), LOG_END_SENTINEL] : []),
  takes: (call) => (call.f === 'read' ? toElements(call.result).map(canonicalJson) : [LOG_END_SENTINEL]),
  canWait: (call) => call.f === 'append',
  seenInAnswers: true,
};

/** Returns the elements of a read result. A log that was never written may be read as null. */
function toElements(result: unknown): readonly unknown[] {
  return Array.isArray(result) ? result : [];
}

function hasValues(log: LogNode, values: readonly unknown[]): boolean {
  if (log.length !== values.length) return false;
  let node: LogNode | null = log;
  for (let i = values.length - 1; i >= 0 && node !== null; i--, node = node.parent) {
    if (canonicalJson(values[i]) !== node.value) return false;
  }
  return true;
}
