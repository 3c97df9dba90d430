/** The command-line options of the benchmarks. */
import { parseArgs } from 'node:util';

export interface BenchOptions {
  readonly json: boolean;
  /** Whether to do a shorter, less accurate run. */
  readonly quick: boolean;
  /** How often each benchmark runs. With several runs, its Markdown table has medians and ranges. */
  readonly runs: number;
  /** Duration of the `idle`, `queue-soak` and `registers` benchmarks. */
  readonly minutes: number | null;
  /** Number of busy-loop processes that compete for CPU during `idle`. */
  readonly busy: number;
  /**
   * Selects which result rows to measure in the `cpu-ratio`, `features`, `overload`, `registers`, `seeds`, `simulator` or
   * `size` benchmark. Empty means all.
   */
  readonly rows: readonly string[];
  /** Filters for `queue`: worker configurations such as `16x1`, and job durations. */
  readonly shapes: readonly string[];
  readonly jobMs: readonly string[];
  /** The number of Polder's members in `queue`. */
  readonly members: number;
  /**
   * The numbers of keys or watches for the `size` and `registers` benchmarks, or the numbers of queues for `queue-count`.
   * Empty means the defaults.
   */
  readonly sizes: readonly number[];
  /** The size of the values in `registers --row levels`. */
  readonly valueBytes: number | null;
  /** The parameters that the `growth` benchmark varies. Empty means all. */
  readonly axes: readonly string[];
  /** Path of another built checkout to compare with. README.md lists the parts that can. */
  readonly against: string | null;
}

/** Throws on an unknown flag or an invalid value. */
export function parseOptions(args: readonly string[]): { names: string[]; options: BenchOptions } {
  const { values, positionals } = parseArgs({
    args: [...args],
    allowPositionals: true,
    options: {
      json: { type: 'boolean', default: false },
      quick: { type: 'boolean', default: false },
      runs: { type: 'string', default: '1' },
      minutes: { type: 'string' },
      busy: { type: 'string', default: '0' },
      row: { type: 'string', multiple: true, default: [] },
      shape: { type: 'string', multiple: true, default: [] },
      'job-ms': { type: 'string', multiple: true, default: [] },
      members: { type: 'string', default: '3' },
      size: { type: 'string', multiple: true, default: [] },
      'value-bytes': { type: 'string' },
      axis: { type: 'string', multiple: true, default: [] },
      against: { type: 'string' },
    },
  });
  const { json, quick, minutes, busy, row, size, axis, against = null, 'value-bytes': valueBytes } = values;
  const runs = parseNumber('--runs', values.runs, 99);
  const options = {
    json,
    runs,
    quick,
    minutes: minutes === undefined ? null : parseNumber('--minutes', minutes, 24 * 60),
    busy: parseNumber('--busy', busy, 64),
    rows: row,
    shapes: values.shape,
    jobMs: values['job-ms'],
    members: parseNumber('--members', values.members, 7),
    sizes: size.map((each) => parseNumber('--size', each, 1_000_000)),
    valueBytes: valueBytes === undefined ? null : parseNumber('--value-bytes', valueBytes, 2 ** 20),
    axes: axis,
    against,
  };
  return { names: positionals, options };
}

function parseNumber(flag: string, text: string, max: number): number {
  const value = Number(text);
  if (text.trim() === '' || !(value >= 0 && value <= max)) throw new Error(`${flag} must be a number from 0 to ${max}`);
  return value;
}

/** Returns the requested names, or all valid ones if none is requested. Throws on an unknown name. */
export function selectNames<Name extends string>(
  validNames: readonly Name[],
  requestedNames: readonly string[],
  flag: string,
): Name[] {
  const unknownName = requestedNames.find((name) => !validNames.some((each) => each === name));
  if (unknownName !== undefined) throw new Error(`${flag} must be one of ${validNames.join(', ')}, not ${unknownName}`);
  return validNames.filter((each) => requestedNames.length === 0 || requestedNames.includes(each));
}
