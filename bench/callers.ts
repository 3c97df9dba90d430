/** Runs `call` in `callers` loops for the given time, and returns the calls per second. */
export async function callsPerSecond(
  call: (count: number) => Promise<unknown>,
  callers: number,
  durationMs: number,
): Promise<number> {
  const startMs = performance.now();
  let count = 0;
  const runCaller = async (): Promise<void> => {
    while (performance.now() < startMs + durationMs) await call(count++);
  };
  await Promise.all(Array.from({ length: callers }, runCaller));
  return (count * 1_000) / (performance.now() - startMs);
}
