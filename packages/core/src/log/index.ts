export { LOG_RULES, type LogRules, segmentNumber } from './format.ts';
export { HOST_PHASE, type HostPhase, JournalHost, type JournalHostOptions } from './host.ts';
export { FramesAwaitingSync, REPLACE_JOURNAL_ADVICE } from './journal.ts';
export { Log, type LogEnd, type LogOptions, REPLACE_MEMBER_ADVICE } from './log.ts';
export { logRecordCodec } from './records.ts';
export { firstCommand } from './recovery.ts';
