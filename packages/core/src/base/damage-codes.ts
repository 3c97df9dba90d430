/** The codes of the errors by which a member reports damage to its files, by what it has lost. */

/** The log is lost, and with it the member's votes. It can only come back as a new member. */
export const LOG_DAMAGE: readonly string[] = ['CorruptLog', 'LogBehindStore'];

/** The state that the log names is lost. A peer's snapshot can replace it. */
export const STATE_DAMAGE: readonly string[] = ['CorruptStore', 'StoreBehindLog', 'CorruptSnapshot'];
