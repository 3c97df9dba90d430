/** What replicated SQLite and its adapters need beyond the package's manifest. */
import { createRequire } from 'node:module';
import { checkPeerVersion, type PeerPackage } from '@polder/core/internal';
import { rejectIfSimulated } from '../../base/simulator.ts';

export function requireNodeSqlite(): void {
  rejectIfSimulated('Replicated SQLite', 'Test your SQL on plain `node:sqlite`, which the simulator supports');
}

export function requireOrm(orm: PeerPackage): void {
  // A CommonJS bundle has no `import.meta.url`.
  if (import.meta.url) checkPeerVersion(orm, createRequire(import.meta.url));
}
