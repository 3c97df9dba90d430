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
  const sessions = new Map<number, { read: VersionRecord | null; written: VersionRecord | null }>();
  for (const operation of operations) {
    const version = getVersion(operation);
    if (operation.outcome !== 'ok' || version === null) continue;
    const session = sessions.get(operation.process) ?? { read: null, written: null };
    sessions.set(operation.process, session);
    const checkGuarantee = (guarantee: SessionGuarantee, before: VersionRecord | null, mustBeNewer: boolean): void => {
      if (before === null || !guarantees.has(guarantee)) return;
      if (version > before.version || (version === before.version && !mustBeNewer)) return;
      violations.push(buildViolation(guarantee, key, before, { version, operation }));
    };
    const current = { version, operation };
    if (operation.f === 'read') {
      checkGuarantee('monotonic-reads', session.read, false);
      checkGuarantee('read-your-writes', session.written, false);
      if (session.read === null || version > session.read.version) session.read = current;
    } else {
      checkGuarantee('monotonic-writes', session.written, true);
      checkGuarantee('writes-follow-reads', session.read, true);
      if (session.written === null || version > session.written.version) session.written = current;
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
  before: VersionRecord,
  after: VersionRecord,
): SessionViolation {
  const formatVersion = (version: number): string => (Number.isFinite(version) ? `version ${version}` : 'no version');
  const [first, second] = [before, after].map(({ version, operation }) => {
    return `${describeOperation(operation)} has ${formatVersion(version)}`;
  });
  const sentence = `${guarantee} is broken at ${quoteKey(key)}: ${second}, yet in the same session ${first} came before it.`;
  const pairs = [{ guarantee, first: before.operation, second: after.operation }];
  return { guarantees: [guarantee], key, pairs, sentence };
}
