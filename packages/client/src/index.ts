export type * from './registers/types.ts';
export { type Condition, del, get, key, type Operation, put } from './store/operations.ts';
export type * from './store/types.ts';
export type {
  /** @deprecated Use `AttemptResult`. */
  AttemptResult as JobEnd,
  /** @deprecated Use `LockHandle`. */
  LockHandle as Held,
} from './store/types.ts';
export { ClientError, type ErrorCode, type Outcome } from './support/error.ts';
export { connect } from './transport/grpc/connect.ts';
export type { EmbeddedMember } from './transport/in-process/embedded-member.ts';
export { inProcess } from './transport/in-process/in-process.ts';
export type { Certificates, ConnectionEvent, ConnectOptions, User } from './transport/remote/connect-options.ts';
