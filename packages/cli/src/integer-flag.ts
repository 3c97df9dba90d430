import { parseDuration } from '@polder/resilience/duration/internal';
import { InvalidArgumentError } from 'commander';

/** Returns a parser for a flag that accepts only digits, within these bounds. */
export function integerParser(minimum: number, maximum: number): (text: string) => number {
  return (text) => {
    const value = /^\d{1,16}$/.test(text) ? Number(text) : Number.NaN;
    if (Number.isSafeInteger(value) && value >= minimum && value <= maximum) return value;
    throw new InvalidArgumentError(`It must be an integer from ${minimum} to ${maximum}.`);
  };
}

/** Wraps a parser that takes a number of seconds, so that it also accepts durations such as `1h30m`. */
export function withDurationSyntax<Seconds>(parseSeconds: (text: string) => Seconds): (text: string) => Seconds {
  return (text) => {
    const durationMs = Math.round(parseDuration(text));
    try {
      return parseSeconds(Number.isNaN(durationMs) ? text : String(durationMs / 1_000));
    } catch (error) {
      if (!(error instanceof InvalidArgumentError)) throw error;
      throw new InvalidArgumentError(`${error.message} Give it in seconds, or as a duration such as 1h30m.`);
    }
  };
}
