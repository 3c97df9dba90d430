/** Converts thrown values to strings of bounded length. */

/** Errors can be very long, because databases quote whole statements in them. */
export const MAX_ERROR_LENGTH = 10_000;
const MAX_CAUSES = 5;

/** Returns the message of any thrown value. Never throws. */
export function errorText(error: unknown): string {
  try {
    return truncate(extractMessage(error));
  } catch {
    return 'an error without a message';
  }
}

/** Returns the stack traces of the error and its causes, or undefined if the value is not an `Error`. Never throws. */
export function errorDetails(error: unknown): string | undefined {
  const stacks: string[] = [];
  try {
    for (let cause = error; cause instanceof Error && stacks.length < MAX_CAUSES; cause = cause.cause) {
      stacks.push(String(cause.stack ?? errorText(cause)));
    }
  } catch {
    // A getter threw. The stacks collected so far are still useful.
  }
  return stacks.length === 0 ? undefined : truncate(stacks.join('\nCaused by: '));
}

function extractMessage(error: unknown): string {
  if (typeof error !== 'object' || error === null) return String(error);
  const { message, errors } = error as { readonly message?: unknown; readonly errors?: unknown };
  if (typeof message === 'string' && message !== '') return message;
  // When every address of a host rejects a connection, Node throws an AggregateError without a message.
  if (error instanceof AggregateError && Array.isArray(errors) && errors.length > 0) {
    return errors.slice(0, MAX_CAUSES).map(String).join('; ');
  }
  const text = String(error as unknown);
  return text === '[object Object]' ? JSON.stringify(error) : text;
}

function truncate(text: string): string {
  return (text.length <= MAX_ERROR_LENGTH ? text : `${text.slice(0, MAX_ERROR_LENGTH)} …`).toWellFormed();
}
