/** What Polder's other packages need. These names are not public, and may change in any release. */

export type { DrawnOperation, FaultSpan, HistoryDrawing } from './drawing/history-drawing.ts';
export { drawText } from './drawing/text.ts';
export {
  checkRecordedHistory,
  type HistoryCheck,
  type HistoryCheckOptions,
  listCheckModels,
} from './file-check/check-recorded-history.ts';
export { EVENT_ORDERS } from './file-check/event-order.ts';
export type { InitialValueFlags } from './file-check/initial-values.ts';
export { readEventLogs } from './formats/event-logs.ts';
export { detectHistoryFormat, FORMATS, type HistoryFormat } from './formats/read-history.ts';
export { normalizeFunctionNames } from './models/infer.ts';
export { inferInitialValues } from './models/initial-value.ts';
export { isKvHistory, type KvVerdict } from './revisions/check-kv.ts';
export { type MemberReport, type ReportedChange, RevisionChecker } from './revisions/reported-revisions.ts';
