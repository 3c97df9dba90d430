/** Turns the first Ctrl-C into an abort signal, for a graceful shutdown. A second Ctrl-C kills the process. */
export async function withInterruptSignal<T>(body: (signal: AbortSignal) => Promise<T>): Promise<T> {
  const controller = new AbortController();
  const onSignal = (): void => controller.abort();
  const signals = ['SIGINT', 'SIGTERM'] as const;
  for (const signal of signals) process.once(signal, onSignal);
  try {
    return await body(controller.signal);
  } finally {
    for (const signal of signals) process.removeListener(signal, onSignal);
  }
}
