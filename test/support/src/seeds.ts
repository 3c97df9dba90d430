/**
 * Returns how many seeds a search in a test runs. CI runs the sample. The campaign workflow sets POLDER_FULL_SEEDS, and
 * runs the full count.
 */
export function seedCount({ sample, full }: { readonly sample: number; readonly full: number }): number {
  return process.env['POLDER_FULL_SEEDS'] === '1' ? full : sample;
}
