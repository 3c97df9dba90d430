/** Aliases for the names that earlier releases exported. */
export {
  /** @deprecated Use `explainTlsFailure`. */
  explainTlsFailure as whyNotTrusted,
} from '@polder/client/grpc/reasons';
export type {
  /** @deprecated Use `MemberChangeById`. */
  MemberChangeById as NumberedChange,
} from '@polder/client/membership';
export type {
  /** @deprecated Use `ProposalResult`. */
  ProposalResult as Proposed,
} from './embed/state-machine/replicated.ts';
export type {
  /** @deprecated Use `RegisterReadResult`. */
  RegisterReadResult as RegisterRead,
  /** @deprecated Use `RegisterWriteResult`. */
  RegisterWriteResult as RegisterWritten,
} from './registers/registers-client.ts';
export type {
  /** @deprecated Use `SessionResult`. */
  SessionResult as OnceResult,
} from './store/store-session.ts';
