/**
 * The newest version of the execution rules that this release supports (consensus/rules-version.ts). Code that executes an
 * entry must use the version that the cluster has agreed on (`KvState.rulesVersion`), never this one.
 *
 *   0   the first release
 *   1   corrected permission checks; requests up to HIGHEST_LIMITS (check.ts)
 *   2   the replicated registers follow membership changes (consensus/epochs.ts)
 *   3   a store on disk keeps large values in a separate tree (large-values.ts)
 *   4   a store on disk has checksums (integrity/)
 *   5   the registers write deadlines and other new formats (registers/SPEC.md)
 *
 * A released version never changes. Each further correction gets the next number.
 */
export const LATEST_KV_RULES_VERSION = 5;

/** Every member that this release admits supports this version, so the leader need not wait for one that is absent. */
export const ASSUMED_KV_RULES_VERSION = 5;

/** The first rules version with checksums. */
export const CHECKSUM_RULES = 4;
