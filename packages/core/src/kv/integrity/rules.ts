/** The checks that keep damaged data from reaching readers. Tests replace one at a time to inject bugs. */
export interface IntegrityRules {
  /** Whether an entry passes its checksum. */
  readonly isIntact: (storedChecksum: number, computedChecksum: number) => boolean;
  /** Whether the entries on both sides of a gap are verified before a read relies on the gap being empty. */
  readonly verifiesNeighbours: boolean;
}

export const INTEGRITY_RULES: IntegrityRules = {
  isIntact: (stored, computed) => stored === computed,
  verifiesNeighbours: true,
};
