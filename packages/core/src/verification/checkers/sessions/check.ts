import { checkArgument, fields, listOf, oneOf } from '../../../base/argument-checks.ts';
import { addTo } from '../add-to.ts';
import { checkOperations } from '../arguments.ts';
import {
  buildVerdict,
  checkRegisterOperation,
  describeOperation,
  describeThinAirRead,
  inInvocationOrder,
  whyAmbiguous,
} from '../recorded.ts';
import {
  GUARANTEES,
  type SessionGuarantee,
  type SessionVerdict,
  type SessionViolation,
  type VersionedOperation,
} from './model.ts';
import { ValueOrder } from './values.ts';
import { checkVersions, versionOf } from './versions.ts';

/** Options of `checkSessions`. */
export interface SessionOptions {
  /** The guarantees that the store claims. Default: all four. */
  readonly guarantees?: readonly SessionGuarantee[];
}

const USAGE = "checkSessions(operations, { guarantees: ['read-your-writes'] })";
const OPTIONS = /* @__PURE__ */ fields<SessionOptions>({ guarantees: listOf(oneOf(...GUARANTEES)) });

/**
 * Checks the session guarantees, key by key. If the successful operations of a key have versions, these give the order;
 * only a read of an absent key may have none. Otherwise, each value of the key must be written once and none may be
 * null, and the order is inferred. Writes of unknown outcome do not restrict what comes after them. Throws
 * `MalformedHistory` for functions other than read, write and cas.
 */
export function checkSessions(operations: readonly VersionedOperation[], options: SessionOptions = {}): SessionVerdict {
  checkOperations(operations, USAGE);
  checkArgument(OPTIONS, options, 'options', USAGE);
  const guarantees = new Set(options.guarantees ?? GUARANTEES);
  const byKey = new Map<string, VersionedOperation[]>();
  for (const operation of inInvocationOrder(operations)) {
    checkRegisterOperation(operation);
    addTo(byKey, operation.key, operation);
  }
  const violations: SessionViolation[] = [];
  const reasons: string[] = [];
  for (const [key, ofKey] of byKey) {
    if (ofKey.some(({ version, outcome }) => version !== undefined && outcome === 'ok')) {
      const untagged = ofKey.find((operation) => operation.outcome === 'ok' && versionOf(operation) === null);
      if (untagged === undefined) violations.push(...checkVersions(key, ofKey, guarantees));
      else reasons.push(`${describeOperation(untagged)} has no version, and others of that key have: tag all or none`);
      continue;
    }
    const ambiguous = whyAmbiguous(ofKey);
    if (ambiguous !== null) {
      reasons.push(ambiguous);
      continue;
    }
    const order = new ValueOrder(key, ofKey, guarantees);
    const thin = order.thinAir();
    if (thin === null) violations.push(...order.check());
    else violations.push(thinAirRead(key, thin));
  }
  if (!operations.some(({ outcome, f }) => outcome === 'ok' && f !== 'write')) {
    reasons.push('no read succeeded, so nothing shows what a session knew: run for longer, with reads');
  }
  return buildVerdict(violations, reasons[0] ?? null);
}

function thinAirRead(key: string, operation: VersionedOperation): SessionViolation {
  const pairs = [{ guarantee: null, first: null, second: operation }];
  return { guarantees: [], key, pairs, sentence: describeThinAirRead(operation) };
}
