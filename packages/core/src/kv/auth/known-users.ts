import { ByteReader } from '../../base/bytes.ts';
import type { KvErrorCode } from '../errors.ts';
import { LeaseTable, leaseStoresInMemory } from '../lease/lease-table.ts';
import type { OwnRequest } from '../request.ts';
import { KV_RULES } from '../rules.ts';
import type { Caller } from './auth.ts';
import { AuthTable } from './auth-table.ts';
import { checkPermission } from './rights.ts';

/**
 * Checks permissions against a copy of the users and roles from `AuthTable.save`, on a member whose own state is stale.
 */
export class KnownUsers {
  readonly auth = new AuthTable();
  readonly #leases = new LeaseTable(leaseStoresInMemory());

  /** Throws `MalformedBytes`. */
  constructor(bytes: Uint8Array) {
    const reader = new ByteReader(bytes);
    this.auth.load(reader);
    reader.end();
  }

  /** Works like the state machine's `refusal`. It executes nothing, so it can use the newest rules. */
  refusal(caller: Caller, request: OwnRequest): KvErrorCode | null {
    return checkPermission({ auth: this.auth, leases: this.#leases, rules: KV_RULES }, caller, request);
  }
}
