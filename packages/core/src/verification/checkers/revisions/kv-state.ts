import { compareBytes, utf8 } from '../../../base/bytes.ts';
import { canonicalJson } from '../history.ts';
import type {
  DeleteRangeRequest,
  KvHistoryCompare,
  KvHistoryRequest,
  KvHistoryResponse,
  ObservedKeyValue,
  PutRequest,
  RangeRequest,
  TxnRequest,
} from './kv-operation.ts';

interface Version {
  readonly key: string;
  readonly value: string;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
}

type Keys = ReadonlyMap<string, Version>;

export const UNBOUNDED_END = '\u0000';

/** An immutable state of a store at one revision. Applying a request returns a new state. */
export class KvState {
  readonly revision: number;
  readonly #keys: Keys;
  readonly #previous: KvState | null;

  constructor(revision: number, keys: Keys = new Map(), previous: KvState | null = null) {
    this.revision = revision;
    this.#keys = keys;
    this.#previous = previous;
  }

  /** Returns the response to a request and the state after it. The revision grows by one if anything changed. */
  apply(request: KvHistoryRequest): { state: KvState; response: KvHistoryResponse; changed: boolean } {
    const keys = new Map(this.#keys);
    const execution = new Execution(keys, this.#keys, this.revision + 1, (revision) => this.#keysAt(revision));
    const response = execution.execute(request);
    if (!execution.hasChanged)
      return { state: this, response: { ...response, revision: this.revision }, changed: false };
    const state = new KvState(this.revision + 1, keys, this);
    return { state, response: { ...response, revision: state.revision }, changed: true };
  }

  /** Returns the current version of a key. */
  getVersion(key: string): ObservedKeyValue | undefined {
    return this.#keys.get(key);
  }

  #keysAt(revision: number): Keys {
    if (this.revision <= revision) return this.#keys;
    let previous = this.#previous;
    while (previous !== null && previous.revision > revision) previous = previous.#previous;
    // Revisions from before the history began are treated as empty.
    return previous === null ? new Map() : previous.#keys;
  }

  /** A string that is the same for equal states. */
  get canonicalKey(): string {
    return canonicalJson([this.revision, [...this.#keys.values()].sort((a, b) => compareUtf8(a.key, b.key))]);
  }
}

class Execution {
  hasChanged = false;
  readonly #keys: Map<string, Version>;
  /** The state before the request began. All comparisons use this state, even those in nested transactions. */
  readonly #keysBefore: Keys;
  readonly #revision: number;
  readonly #keysAtRevision: (revision: number) => Keys;

  constructor(
    keys: Map<string, Version>,
    keysBefore: Keys,
    revision: number,
    keysAtRevision: (revision: number) => Keys,
  ) {
    this.#keys = keys;
    this.#keysBefore = keysBefore;
    this.#revision = revision;
    this.#keysAtRevision = keysAtRevision;
  }

  execute(request: KvHistoryRequest): KvHistoryResponse {
    switch (request.f) {
      case 'put':
        return this.#put(request);
      case 'range':
        return this.#range(request);
      case 'deleteRange':
        return this.#deleteRange(request);
      case 'txn':
        return this.#txn(request);
    }
  }

  #put({ key, value }: PutRequest): KvHistoryResponse {
    const previous = this.#keys.get(key);
    const createRevision = previous?.createRevision ?? this.#revision;
    const version = (previous?.version ?? 0) + 1;
    this.#keys.set(key, { key, value, createRevision, modRevision: this.#revision, version });
    this.hasChanged = true;
    return {};
  }

  #range({ key, end, revision, limit, countOnly, keysOnly }: RangeRequest): KvHistoryResponse {
    const readsCurrent = revision === undefined || revision <= 0 || revision >= this.#revision;
    const matchingVersions = versionsInRange(readsCurrent ? this.#keys : this.#keysAtRevision(revision), key, end);
    if (countOnly === true) return { kvs: [], count: matchingVersions.length };
    const limitedVersions = limit === undefined || limit <= 0 ? matchingVersions : matchingVersions.slice(0, limit);
    return {
      kvs: keysOnly === true ? limitedVersions.map(withoutValue) : limitedVersions,
      count: matchingVersions.length,
    };
  }

  #deleteRange({ key, end }: DeleteRangeRequest): KvHistoryResponse {
    const matchingVersions = versionsInRange(this.#keys, key, end);
    for (const each of matchingVersions) this.#keys.delete(each.key);
    if (matchingVersions.length > 0) this.hasChanged = true;
    return { deleted: matchingVersions.length };
  }

  #txn({ compare, success, failure }: TxnRequest): KvHistoryResponse {
    const succeeded = compare.every((each) => evaluateCompare(each, this.#keysBefore.get(each.key)));
    const responses = (succeeded ? success : failure).map((each) => this.execute(each));
    return { succeeded, responses };
  }
}

function withoutValue({ key, createRevision, modRevision, version }: Version): ObservedKeyValue {
  return { key, createRevision, modRevision, version };
}

function versionsInRange(keys: Keys, key: string, end: string | undefined): readonly Version[] {
  if (end === undefined) {
    const singleVersion = keys.get(key);
    return singleVersion === undefined ? [] : [singleVersion];
  }
  const versions = [...keys.values()].filter((each) => {
    return compareUtf8(each.key, key) >= 0 && (end === UNBOUNDED_END || compareUtf8(each.key, end) < 0);
  });
  return versions.sort((a, b) => compareUtf8(a.key, b.key));
}

function evaluateCompare({ target, result, operand }: KvHistoryCompare, current: Version | undefined): boolean {
  if (target === 'value' && current === undefined) return false;
  const order =
    target === 'value'
      ? compareUtf8(current?.value ?? '', String(operand))
      : targetValue(target, current) - Number(operand);
  switch (result) {
    case 'equal':
      return order === 0;
    case 'notEqual':
      return order !== 0;
    case 'greater':
      return order > 0;
    case 'less':
      return order < 0;
  }
}

function targetValue(target: 'version' | 'create' | 'mod', current: Version | undefined): number {
  switch (target) {
    case 'version':
      return current?.version ?? 0;
    case 'create':
      return current?.createRevision ?? 0;
    case 'mod':
      return current?.modRevision ?? 0;
  }
}

function compareUtf8(a: string, b: string): number {
  return compareBytes(utf8(a), utf8(b));
}

/** Whether a response matches the expected one. Missing fields are not compared. */
export function responseMatches(actual: KvHistoryResponse, expected: KvHistoryResponse): boolean {
  for (const name of ['revision', 'count', 'deleted', 'succeeded'] as const) {
    if (actual[name] !== undefined && expected[name] !== undefined && actual[name] !== expected[name]) return false;
  }
  return (
    listsMatch(actual.kvs, expected.kvs, keyValueMatches) &&
    listsMatch(actual.responses, expected.responses, responseMatches)
  );
}

export function keyValueMatches(actual: ObservedKeyValue, expected: ObservedKeyValue): boolean {
  for (const name of ['key', 'value', 'createRevision', 'modRevision', 'version'] as const) {
    if (actual[name] !== undefined && expected[name] !== undefined && actual[name] !== expected[name]) return false;
  }
  return true;
}

function listsMatch<Item>(
  actual: readonly Item[] | undefined,
  expected: readonly Item[] | undefined,
  itemMatches: (a: Item, b: Item) => boolean,
): boolean {
  if (actual === undefined || expected === undefined) return true;
  return actual.length === expected.length && actual.every((each, i) => itemMatches(each, expected[i] as Item));
}
