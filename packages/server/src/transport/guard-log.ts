import { asError } from '../base/errors.ts';

interface LogDestination {
  write(line: string): unknown;
}

/**
 * Drops the lines that stdout or stderr cannot take, as after EPIPE or ENOSPC. The stream's `error` event follows the
 * callback, and would end the process. A permanent listener would also hide the failures of the program's own writes.
 */
export function dropFailedLines(stream: NodeJS.WriteStream): LogDestination {
  return { write: (line) => stream.write(line, (error) => error && stream.off('error', ignore).once('error', ignore)) };
}

function ignore(): void {}

/** Wraps a user's log destination, so that its failure causes one warning instead of stopping the member. */
export function guardLog(destination: LogDestination): LogDestination {
  let hasWarned = false;
  const write = async (line: string): Promise<void> => {
    try {
      await destination.write(line);
    } catch (error) {
      const message = `logTo.write failed: ${asError(error).message}. The member continues, but log lines are lost.`;
      if (!hasWarned) process.emitWarning(message, { type: 'PolderWarning', code: 'LogFailed' });
      hasWarned = true;
    }
  };
  // A proxy, because pino exchanges metadata with destinations such as its multistream through their properties.
  return new Proxy(destination, {
    get: (target, name): unknown => (name === 'write' ? write : Reflect.get(target, name)),
  });
}
