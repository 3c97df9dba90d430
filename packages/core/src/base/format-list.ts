/** Returns `a, b and c`. */
export function formatList(parts: readonly string[]): string {
  return new Intl.ListFormat('en-GB').format(parts);
}
