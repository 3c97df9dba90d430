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

/** Returns the error's stack trace and its causes, or undefined if it has neither. Never throws. */
export function errorDetails(error: unknown): string | undefined {
  const chain = [error];
  try {
    for (let { cause } = Object(error); cause !== undefined && chain.length <= MAX_CAUSES; { cause } = Object(cause))
      chain.push(cause);
  } catch {
    // A getter threw. The causes collected so far are still useful.
  }
  if (chain.length === 1 && !(error instanceof Error)) return undefined;
  // Each gets a share of the length, so that a long message leaves room for its cause.
  const maxLength = Math.floor(MAX_ERROR_LENGTH / chain.length);
  return chain.map((each) => truncate(describeFully(each), maxLength)).join('\nCaused by: ');
}

/** A cause may be any value, such as the body of a response. */
function describeFully(error: unknown): string {
  try {
    const { stack } = Object(error);
    if (typeof stack === 'string') return stack;
    if (typeof error === 'object' && !(error instanceof Error)) return JSON.stringify(error);
  } catch {
    // The value has a cycle, or a getter that throws.
  }
  return errorText(error);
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

function truncate(text: string, maxLength = MAX_ERROR_LENGTH): string {
  return (text.length <= maxLength ? text : `${text.slice(0, maxLength)} …`).toWellFormed();
}
