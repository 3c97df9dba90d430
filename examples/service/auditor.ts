/** A host of the scenario that keeps reading the books, and shows them to the invariants. */
import { setTimeout as sleep } from 'node:timers/promises';
import { type Audit, fetchAudit } from './audit.ts';

let audit: Audit | null = null;
globalThis.polder?.expose(() => audit);
for (let round = 0; ; round++) {
  audit = await fetchAudit(`http://member-${1 + (round % 3)}:8080`, 'http://payments:8080').catch(() => null);
  await sleep(1_000);
}
