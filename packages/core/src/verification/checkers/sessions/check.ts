import { checkArgument, fields, listOf, oneOf } from '../../../base/argument-checks.ts';
import { addTo } from '../add-to.ts';
import { checkOperations } from '../arguments.ts';
import {
  buildVerdict,
  checkRegisterOperation,
  describeOperation,
  describeThinAirRead,
  explainIfAmbiguous,
  inInvocationOrder,
} from '../recorded.ts';
import {
  GUARANTEES,
  type SessionGuarantee,
  type SessionVerdict,
  type SessionViolation,
  type VersionedOperation,
} from './model.ts';
import { ValueOrder } from './values.ts';
import { checkVersions, getVersion } from './versions.ts';

/** Options of `checkSessions`. */
export interface SessionOptions {
  /** The guarantees that the store claims. Default: all four. */
  readonly guarantees?: readonly SessionGuarantee[];
}

const USAGE = "checkSessions(operations, { guarantees: ['read-your-writes'] })";
const OPTIONS = /* @__PURE__ */ fields<SessionOptions>({ guarantees: listOf(oneOf(...GUARANTEES)) });

/**
 * Checks the session guarantees for each key.
 * If a key's successful operations have versions, the versions define the order of its values. All of those operations
 * must then have a version, except for reads that found the key absent. Without versions, the order is inferred, so the
 * values written to the key must be unique and non-null.
 * Writes of unknown outcome do not constrain later operations. Throws `MalformedHistory` for functions other than
 * `read`, `write` and `cas`.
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
  const inconclusiveReasons: string[] = [];
  for (const [key, keyOperations] of byKey) {
    if (keyOperations.some(({ version, outcome }) => version !== undefined && outcome === 'ok')) {
      const unversionedOperation = keyOperations.find(
        (operation) => operation.outcome === 'ok' && getVersion(operation) === null,
      );
      if (unversionedOperation === undefined) violations.push(...checkVersions(key, keyOperations, guarantees));
      else
        inconclusiveReasons.push(
          `${describeOperation(unversionedOperation)} has no version, but other operations on that key have one: give versions to all of them or to none`,
        );
      continue;
    }
    const ambiguityReason = explainIfAmbiguous(keyOperations);
    if (ambiguityReason !== null) {
      inconclusiveReasons.push(ambiguityReason);
      continue;
    }
    const order = new ValueOrder(key, keyOperations, guarantees);
    const thinAirOperation = order.findThinAirRead();
    if (thinAirOperation === null) violations.push(...order.check());
    else violations.push(buildThinAirViolation(key, thinAirOperation));
  }
  if (!operations.some(({ outcome, f }) => outcome === 'ok' && f !== 'write')) {
    inconclusiveReasons.push(
      'no read succeeded, so the session guarantees cannot be checked: run for longer, with reads',
    );
  }
  return buildVerdict(violations, inconclusiveReasons[0] ?? null);
}

/** Reports an out-of-thin-air read: one that returned a value that was never written. */
function buildThinAirViolation(key: string, operation: VersionedOperation): SessionViolation {
  const pairs = [{ guarantee: null, first: null, second: operation }];
  return { guarantees: [], key, pairs, sentence: describeThinAirRead(operation) };
}
