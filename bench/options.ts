/** What the command line may ask of a benchmark. */
import { parseArgs } from 'node:util';

export interface BenchOptions {
  readonly json: boolean;
  /** The parts with a table in a document: that table. */
  readonly markdown: boolean;
  /** A smaller run, whose figures are only for a look. */
  readonly quick: boolean;
  /** `idle`, `queue-soak`: how long. */
  readonly minutes: number | null;
  /** `idle`: processes beside it that do nothing but take turns on a core. */
  readonly busy: number;
  /** `client`, `profile`, `simulator`, `size`: which; none named is all. */
  readonly rows: readonly string[];
  /** `client --row queue`: only these shapes of workers, such as `16x1`, and only jobs of these durations. */
  readonly shapes: readonly string[];
  readonly jobMs: readonly string[];
  /** `size`: numbers of keys or watches; `queue-count`: of queues; none named is all. */
  readonly sizes: readonly number[];
  /** `growth`: along which; none named is all. */
  readonly axes: readonly string[];
  /** `profile`: the folder for its graphs; null: `bench-profiles/`. */
  readonly out: string | null;
  /** `async`, `simulator`: another built checkout, with which this one is compared. */
  readonly against: string | null;
}

/** Throws where a flag is not one, or has no such value. */
export function parseOptions(args: readonly string[]): { parts: string[]; options: BenchOptions } {
  const { values, positionals } = parseArgs({
    args: [...args],
    allowPositionals: true,
    options: {
      json: { type: 'boolean', default: false },
      markdown: { type: 'boolean', default: false },
      quick: { type: 'boolean', default: false },
      minutes: { type: 'string' },
      busy: { type: 'string', default: '0' },
      row: { type: 'string', multiple: true, default: [] },
      shape: { type: 'string', multiple: true, default: [] },
      'job-ms': { type: 'string', multiple: true, default: [] },
      size: { type: 'string', multiple: true, default: [] },
      axis: { type: 'string', multiple: true, default: [] },
      out: { type: 'string' },
      against: { type: 'string' },
    },
  });
  const { json, markdown, quick, minutes, busy, row, size, axis, out = null, against = null } = values;
  const options = {
    json,
    markdown,
    quick,
    minutes: minutes === undefined ? null : numberOf('--minutes', minutes, 24 * 60),
    busy: numberOf('--busy', busy, 64),
    rows: row,
    shapes: values.shape,
    jobMs: values['job-ms'],
    sizes: size.map((each) => numberOf('--size', each, 1_000_000)),
    axes: axis,
    out,
    against,
  };
  return { parts: positionals, options };
}

function numberOf(flag: string, given: string, max: number): number {
  const value = Number(given);
  if (given.trim() === '' || !(value >= 0 && value <= max)) throw new Error(`${flag} is a number up to ${max}`);
  return value;
}

/** Those of `known` that are named, or all when none is. Throws when one is not known. */
export function chosen<Name extends string>(known: readonly Name[], named: readonly string[], flag: string): Name[] {
  const wrong = named.find((name) => !known.some((each) => each === name));
  if (wrong !== undefined) throw new Error(`${flag} is one of ${known.join(', ')}, not ${wrong}`);
  return known.filter((each) => named.length === 0 || named.includes(each));
}
