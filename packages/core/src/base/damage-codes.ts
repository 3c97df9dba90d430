/** Error codes that report damaged files, grouped by what the member has lost. */

/** The log is lost, and with it the member's votes. It can only come back as a new member. */
export const LOG_DAMAGE: readonly string[] = ['CorruptLog', 'LogBehindStore'];

/** The state that the log refers to is lost. A peer's snapshot can replace it. */
export const STATE_DAMAGE: readonly string[] = ['CorruptStore', 'StoreBehindLog', 'CorruptSnapshot'];
