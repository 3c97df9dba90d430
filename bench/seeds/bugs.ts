/** The mistakes that the environment variable `BUG` plants in the order service. */
export const BUGS = {
  outside: 'a step reserves stock in a transaction that does not record the step',
  key: 'a charge has no idempotency key',
  guard: 'a coupon is checked outside the transaction that uses it',
} as const;

export type Bug = keyof typeof BUGS;

/** Returns null for the correct service. */
export function parseBug(name = ''): Bug | null {
  if (name === '') return null;
  if (Object.hasOwn(BUGS, name)) return name as Bug;
  throw new Error(`Unknown BUG "${name}". Use one of ${Object.keys(BUGS).join(', ')}, or leave it empty.`);
}
