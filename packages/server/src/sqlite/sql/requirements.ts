/** What replicated SQLite and its adapters need beyond the package's manifest. */
import { createRequire } from 'node:module';
import { checkPeerVersion, type PeerPackage, PolderError } from '@polder/core/internal';
import { rejectIfSimulated } from '../../base/simulator.ts';
import { findNodeDefect } from './node-defects.ts';

export function requireNodeSqlite(): void {
  rejectIfSimulated('Replicated SQLite', 'Test your SQL on plain `node:sqlite`, which the simulator supports');
  const defect = findNodeDefect();
  if (defect === null) return;
  const problem = `Replicated SQLite cannot run on Node ${process.version}, which ${defect}`;
  throw new PolderError('UnsupportedNode', `${problem}. Update to Node 24.21 or a later 24, or to Node 26.8 or newer.`);
}

export function requireOrm(orm: PeerPackage): void {
  // A CommonJS bundle has no `import.meta.url`.
  if (import.meta.url) checkPeerVersion(orm, createRequire(import.meta.url));
}
