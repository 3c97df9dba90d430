const MAX_CACHED_TEXTS = 1_000;

/** Remembers what `parse` returns for recent statements, because programs repeat theirs. */
export function cacheByText<Result extends object>(parse: (text: string) => Result): (text: string) => Result {
  const results = new Map<string, Result>();
  return (text) => {
    const cached = results.get(text);
    if (cached !== undefined) return cached;
    const result = parse(text);
    if (results.size >= MAX_CACHED_TEXTS) results.clear();
    results.set(text, result);
    return result;
  };
}
