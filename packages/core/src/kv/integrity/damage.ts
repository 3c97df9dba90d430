import { PolderError } from '../../base/error.ts';

/** Creates a `CorruptStore` error. `evidence` must not quote keys or values, because it reaches logs and clients. */
export function corruptStoreError(storeName: string, evidence: string, cause?: unknown): PolderError {
  const remedy = 'Check the disk. The data must come from another member or from a backup.';
  return new PolderError('CorruptStore', `${storeName} is damaged: ${evidence}. ${remedy}`, { cause });
}

export function isCorruptStore(error: unknown): error is PolderError {
  return error instanceof PolderError && error.code === 'CorruptStore';
}
