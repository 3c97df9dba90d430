/** Error codes that report damaged files, grouped by what the member has lost. */

/** Codes for a lost log. The member's votes are lost too, so it can rejoin only as a new member. */
export const LOG_DAMAGE: readonly string[] = ['CorruptLog', 'LogBehindStore'];

/** Codes for a lost store or snapshot. The member can recover from a peer's snapshot. */
export const STATE_DAMAGE: readonly string[] = ['CorruptStore', 'StoreBehindLog', 'CorruptSnapshot'];
