/** Exit codes are public: scripts depend on them. Invalid input and an unknown outcome share code 2. */
export const ExitCode = { ok: 0, failure: 1, usage: 2, unknown: 2, noCluster: 3, removed: 4 } as const;
export type ExitCode = (typeof ExitCode)[keyof typeof ExitCode];

export const EXIT_CODE_HELP = `
polder COMMAND --help explains the flags of a command.

Exit codes:
  0  done, stopped as requested, or no violation found
  1  failed, or a violation was found
  2  outcome unknown (a write that timed out may still be applied, or a check gave up), or wrong usage
  3  no cluster found, or no member answers
  4  serve only: the member stopped because it was removed from its cluster

Environment: NO_COLOR turns off colours. POLDER_ENDPOINTS, POLDER_DATA, POLDER_CACERT, POLDER_CERT, POLDER_KEY,
POLDER_USER and POLDER_PASSWORD replace the flags of the same names.`;

/** An error for the user: it says what happened and what to do, and is printed without a stack. */
export class CommandError extends Error {
  override readonly name = 'CommandError';
  readonly exitCode: ExitCode;

  constructor(exitCode: ExitCode, message: string, options?: { cause?: unknown }) {
    super(message, options);
    this.exitCode = exitCode;
  }
}

/** Extracts the reason from a file system error: `permission denied` from `EACCES: permission denied, open 'x'`. */
export function systemReason(error: unknown): string {
  const message = messageOf(error);
  return /^E[A-Z]+: ([^,]+)/.exec(message)?.[1] ?? message;
}

export function messageOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  // The message of a `CommandError` is complete; its cause is only for debugging.
  if (error instanceof CommandError) return error.message;
  const { cause: inner } = error;
  // If all addresses of a host fail to connect, Node's `AggregateError` has a code, but no message.
  const causeMessage =
    inner instanceof Error ? inner.message || String((inner as NodeJS.ErrnoException).code ?? '') : '';
  return causeMessage === '' || error.message.includes(causeMessage)
    ? error.message
    : `${error.message.replace(/\.$/, '')}: ${causeMessage}`;
}

export function usageError(message: string, cause?: unknown): CommandError {
  return new CommandError(ExitCode.usage, message, cause === undefined ? undefined : { cause });
}
