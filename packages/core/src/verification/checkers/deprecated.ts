/** Aliases for the names that earlier releases exported. */
export type {
  /** @deprecated Use `KvHistoryCompare`. */
  KvHistoryCompare as CompareAsked,
  /** @deprecated Use `KvHistoryRequest`. */
  KvHistoryRequest as KvAsked,
  /** @deprecated Use `KvHistoryResponse`. */
  KvHistoryResponse as KvAnswered,
  /** @deprecated Use `ObservedKeyValue`. */
  ObservedKeyValue as KeySeen,
} from './revisions/kv-operation.ts';
export type {
  /** @deprecated Use `MemberReport`. */
  MemberReport as Told,
  /** @deprecated Use `ReportedChange`. */
  ReportedChange as ToldChange,
  /** @deprecated Use `RevisionCheckerState`. */
  RevisionCheckerState as ToldState,
  /** @deprecated Use `RevisionGuarantee`. */
  RevisionGuarantee as ToldRule,
} from './revisions/reported-revisions.ts';
