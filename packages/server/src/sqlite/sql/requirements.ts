/** What replicated SQLite and its adapters need beyond the package's manifest. */
import { createRequire } from 'node:module';
import { checkNodeVersion, checkPeerVersion, type PeerPackage } from '@polder/core/internal';
import { rejectIfSimulated } from '../../base/simulator.ts';

export function requireNodeSqlite(): void {
  rejectIfSimulated('Replicated SQLite', 'Test your SQL on plain `node:sqlite`, which the simulator supports');
  const hasApi = process.getBuiltinModule('node:sqlite') !== undefined;
  checkNodeVersion(hasApi, 'Replicated SQLite', '22.13', process.version);
}

/** Requires statements that can describe their columns, and return rows as arrays. */
export function requireColumnSupport(feature: string): void {
  const hasApi = typeof process.getBuiltinModule('node:sqlite')?.StatementSync.prototype.setReturnArrays === 'function';
  checkNodeVersion(hasApi, feature, '22.16', process.version);
}

export function requireOrm(orm: PeerPackage): void {
  // A CommonJS bundle has no `import.meta.url`.
  if (import.meta.url) checkPeerVersion(orm, createRequire(import.meta.url));
}
