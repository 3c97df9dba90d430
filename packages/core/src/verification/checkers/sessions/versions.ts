import { describeOperation, quoteKey } from '../recorded.ts';
import type { SessionGuarantee, SessionViolation, VersionedOperation } from './model.ts';

interface VersionRecord {
  readonly version: number;
  readonly operation: VersionedOperation;
}

/**
 * Checks the session guarantees for a key whose operations have version numbers. Each operation is compared with the
 * newest versions that its session has read and written.
 */
export function checkVersions(
  key: string,
  operations: readonly VersionedOperation[],
  guarantees: ReadonlySet<SessionGuarantee>,
): SessionViolation[] {
  const violations: SessionViolation[] = [];
  const sessions = new Map<number, { newestRead: VersionRecord | null; newestWrite: VersionRecord | null }>();
  for (const operation of operations) {
    const version = getVersion(operation);
    if (operation.outcome !== 'ok' || version === null) continue;
    const session = sessions.get(operation.process) ?? { newestRead: null, newestWrite: null };
    sessions.set(operation.process, session);
    const checkGuarantee = (guarantee: SessionGuarantee, earlier: VersionRecord | null, mustBeNewer: boolean): void => {
      if (earlier === null || !guarantees.has(guarantee)) return;
      if (version > earlier.version || (version === earlier.version && !mustBeNewer)) return;
      violations.push(buildViolation(guarantee, key, earlier, { version, operation }));
    };
    const current = { version, operation };
    if (operation.f === 'read') {
      checkGuarantee('monotonic-reads', session.newestRead, false);
      checkGuarantee('read-your-writes', session.newestWrite, false);
      if (session.newestRead === null || version > session.newestRead.version) session.newestRead = current;
    } else {
      checkGuarantee('monotonic-writes', session.newestWrite, true);
      checkGuarantee('writes-follow-reads', session.newestRead, true);
      if (session.newestWrite === null || version > session.newestWrite.version) session.newestWrite = current;
    }
  }
  return violations;
}

/**
 * Returns the version of an operation. A read of an absent key may lack a version, and then counts as older than every
 * other operation.
 */
export function getVersion({ f, value, version }: VersionedOperation): number | null {
  if (version !== undefined) return version;
  return f === 'read' && (value === null || value === undefined) ? Number.NEGATIVE_INFINITY : null;
}

function buildViolation(
  guarantee: SessionGuarantee,
  key: string,
  earlier: VersionRecord,
  later: VersionRecord,
): SessionViolation {
  const formatVersion = (version: number): string => (Number.isFinite(version) ? `version ${version}` : 'no version');
  const [first, second] = [earlier, later].map(({ version, operation }) => {
    return `${describeOperation(operation)} has ${formatVersion(version)}`;
  });
  const sentence = `${guarantee} is broken at ${quoteKey(key)}: ${second}, yet in the same session ${first} came before it.`;
  const pairs = [{ guarantee, first: earlier.operation, second: later.operation }];
  return { guarantees: [guarantee], key, pairs, sentence };
}
