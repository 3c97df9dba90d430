/** Aliases for the names that earlier releases exported. */

export {
  /** @deprecated Use `detectHistoryFormat`. */
  detectHistoryFormat as formatOf,
} from './formats/read-history.ts';
export type {
  /** @deprecated Use `PositionFormatter`. */
  PositionFormatter as Where,
} from './history.ts';
export {
  /** @deprecated Use `findAlternativeModels`. */
  findAlternativeModels as otherModels,
  /** @deprecated Use `getModelByName`. */
  getModelByName as modelNamed,
  /** @deprecated Use `normalizeFunctionNames`. */
  normalizeFunctionNames as inModelWords,
} from './models/infer.ts';
export {
  /** @deprecated Use `InitialValues`. */
  type InitialValues as FirstValues,
  /** @deprecated Use `inferInitialValues`. */
  inferInitialValues as firstValuesSeen,
} from './models/initial-value.ts';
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
export {
  /** @deprecated Use `RevisionChecker`. */
  RevisionChecker as ToldRevisions,
} from './revisions/reported-revisions.ts';
