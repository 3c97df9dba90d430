/** Options and signing keys for a four-member PBFT cluster in one process. */
import { generateKeyPairSync } from 'node:crypto';
import type { MemberOptions } from '../src/index.ts';

const TIMING = { electionTimeoutUs: 500_000, heartbeatUs: 50_000, proposalTimeoutUs: 30_000_000 };
export const MEMBER_NAMES = ['a', 'b', 'c', 'd'];
const members = MEMBER_NAMES.map((name, i) => ({ name, id: i + 1 }));
const keyPairs = new Map(MEMBER_NAMES.map((name) => [name, generateKeyPairSync('ed25519')]));
export const publicKeys = Object.fromEntries(
  [...keyPairs].map(([name, { publicKey }]) => [name, publicKey.export({ format: 'pem', type: 'spki' }) as string]),
);

export function privateKeyOption(name: string): { readonly privateKey: string } {
  return { privateKey: keyPairs.get(name)?.privateKey.export({ format: 'pem', type: 'pkcs8' }) as string };
}

export function pbftOptions(name: string) {
  return {
    consensus: 'pbft',
    timing: TIMING,
    name,
    members,
    signing: { ...privateKeyOption(name), publicKeys },
  } as const satisfies MemberOptions;
}
