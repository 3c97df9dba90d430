/** The checks that keep damaged data from reaching readers. Tests inject bugs by overriding individual checks. */
export interface IntegrityRules {
  /** Whether an entry passes its checksum. */
  readonly isIntact: (storedChecksum: number, computedChecksum: number) => boolean;
  /** Whether an empty read result is confirmed by verifying the entries on both sides of the requested key range. */
  readonly verifiesNeighbours: boolean;
}

export const INTEGRITY_RULES: IntegrityRules = {
  isIntact: (stored, computed) => stored === computed,
  verifiesNeighbours: true,
};
