import { asError } from '../base/errors.ts';

interface LogDestination {
  write(line: string): unknown;
}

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
