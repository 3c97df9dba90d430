/** Copies a store to another cluster, from Polder to etcd or back. */

export type {
  /** @deprecated Use `CopyResult`. */
  CopyResult as Copied,
} from './copy.ts';
export { type CopyOptions, type CopyProgress, type CopyResult, copy } from './copy.ts';
