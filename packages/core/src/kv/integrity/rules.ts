/** The decisions that keep damaged data from readers. An injected bug replaces one of them. */
export interface IntegrityRules {
  /** Whether an entry may be used. */
  readonly isIntact: (storedChecksum: number, computedChecksum: number) => boolean;
  /** Whether the entries on both sides of a gap are verified before a read relies on the gap being empty. */
  readonly verifiesNeighbours: boolean;
}

export const INTEGRITY_RULES: IntegrityRules = {
  isIntact: (stored, computed) => stored === computed,
  verifiesNeighbours: true,
};
