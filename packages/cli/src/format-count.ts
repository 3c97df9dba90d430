/** Formats `1234567` as `1,234,567`, in every locale. */
export function formatCount(count: number): string {
  return Math.round(count).toLocaleString('en');
}

/** Returns `1 seed` or `2 seeds`. */
export function pluralize(count: number, noun: string): string {
  return `${formatCount(count)} ${noun}${count === 1 ? '' : 's'}`;
}
