import { AssertionError, PolderError } from '@polder/core/internal';
import { type Member, type MemberEnvironment, optionsToRejoin, startMember } from '@polder/server';
import type { MemberConfig } from '@polder/server/internal';
import { CommandError, ExitCode, messageOf } from '../exit-code.ts';
import { makeDirectory } from '../files/make-directory.ts';
import { StopRequest } from './stop-request.ts';
import { Systemd } from './systemd.ts';
import { scheduleStartupGc, tuneV8 } from './tune-v8.ts';

/** Hooks for programs that extend `polder serve`. */
export interface ServeHooks {
  readonly environment?: MemberEnvironment;
  /** Called each time the member starts, including when it restarts to rejoin the cluster as a new member. */
  readonly onStarted?: (member: Member) => void;
}

/**
 * Runs one member until it is asked to stop or fails for good. Where possible, a failed member rejoins the cluster as a
 * new member instead.
 */
export async function serve(config: MemberConfig, stopOnStdinClose: boolean, hooks: ServeHooks = {}): Promise<void> {
  tuneV8();
  const stopRequest = new StopRequest(config.name, stopOnStdinClose);
  try {
    await serveUntil(stopRequest, config, hooks);
  } finally {
    stopRequest.release();
  }
}

async function serveUntil(stopRequest: StopRequest, config: MemberConfig, hooks: ServeHooks): Promise<void> {
  const systemd = new Systemd(process.env['NOTIFY_SOCKET']);
  const environment = { ...hooks.environment, signal: stopRequest.signal };
  let member = await systemd.notifyWhenReady(startOrAbort(config, environment));
  scheduleStartupGc();
  for (let currentConfig = config; member !== null; member = await startOrAbort(currentConfig, environment)) {
    hooks.onStarted?.(member);
    const outcome = await Promise.race([stopRequest.whenRequested, member.stopped]);
    if (outcome === 'requested') {
      await systemd.notifyStopping();
      await member.close();
      if (errorCode(await member.stopped) === 'CloseTimeout') stopRequest.killProcess();
      return;
    }
    if (outcome === null) return;
    const rejoinConfig = optionsToRejoin(currentConfig, outcome);
    if (rejoinConfig === null) throw memberError(`${config.name} stopped`, outcome);
    currentConfig = rejoinConfig;
  }
}

/** Resolves with null if a request to stop has aborted the start. */
async function startOrAbort(config: MemberConfig, environment: MemberEnvironment): Promise<Member | null> {
  try {
    makeDataDirectory(config.dataDirectory);
    return await startMember(config, environment);
  } catch (error) {
    if (environment.signal?.aborted === true && errorCode(error) === 'Stopped') return null;
    // The member may find in its log that it was removed while it was down.
    const isRemoved = errorCode(error) === 'Removed';
    throw memberError(`${config.name} ${isRemoved ? 'stopped' : 'did not start'}`, error);
  }
}

/** Creates the directory. Ignores errors other than ENOENT, because `startMember` reports them with advice. */
function makeDataDirectory(path: string): void {
  try {
    makeDirectory(path, 0o700);
  } catch (cause) {
    if (errorCode(cause) !== 'ENOENT') return;
    const text = `Cannot create ${path} (ENOENT). The system refuses new directories there. Choose another data directory.`;
    throw new PolderError('ReadOnlyDirectory', text, { cause });
  }
}

/** Creates an error whose message includes the error code, so that users can look it up in docs/reference/errors.md. */
export function memberError(summary: string, error: unknown): CommandError {
  const code = errorCode(error);
  // The message of a PolderError includes its cause.
  const reason = error instanceof PolderError ? error.message : messageOf(error);
  const text = `${summary}${code === null ? '' : ` (${code})`}: ${reason}`;
  return new CommandError(code === 'Removed' ? ExitCode.removed : ExitCode.failure, text, { cause: error });
}

function errorCode(error: unknown): string | null {
  if (!(error instanceof Error)) return null;
  if ('code' in error && typeof error.code === 'string') return error.code;
  return error instanceof AssertionError ? error.name : null;
}
