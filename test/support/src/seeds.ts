/** CI runs samples. The campaign workflow sets POLDER_FULL_SEEDS, and runs all seeds and cases. */
export const isFullRun = process.env['POLDER_FULL_SEEDS'] === '1';

/** Returns how many seeds a search in a test runs. */
export function seedCount({ sample, full }: { readonly sample: number; readonly full: number }): number {
  return isFullRun ? full : sample;
}

/** Returns `count` evenly spaced cases of a table, beginning with the first. A full run gets all of them. */
export function sampleCases<Case>(cases: readonly Case[], count: number): Case[] {
  return cases.filter((_, index) => isFullRun || (index * count) % cases.length < count);
}
