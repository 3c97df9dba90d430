/** The checks that keep damaged data from reaching readers. Tests replace one at a time to inject bugs. */
export interface IntegrityRules {
  /** Whether an entry passes its checksum. */
  readonly isIntact: (storedChecksum: number, computedChecksum: number) => boolean;
  /** Whether a read that finds no entries in a key range verifies the entries on both sides of that range. */
  readonly verifiesNeighbours: boolean;
}

export const INTEGRITY_RULES: IntegrityRules = {
  isIntact: (stored, computed) => stored === computed,
  verifiesNeighbours: true,
};
