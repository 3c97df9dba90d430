import { InvalidArgumentError } from 'commander';

/** Parses a lease ID: hexadecimal, as in etcdctl. */
export function parseLeaseId(text: string): bigint {
  if (!/^[0-9a-f]{1,16}$/i.test(text) || BigInt(`0x${text}`) === 0n) {
    throw new InvalidArgumentError('It must have 1 to 16 hexadecimal digits and not be 0.');
  }
  return BigInt.asIntN(64, BigInt(`0x${text}`));
}

export function formatLeaseId(id: bigint): string {
  return BigInt.asUintN(64, id).toString(16).padStart(16, '0');
}
