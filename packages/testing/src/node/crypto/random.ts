import type { Host } from '../../runtime/host.ts';

/** Fills a view with pseudorandom bytes derived from the simulation's seed. */
export function fillRandom<T extends ArrayBufferView>(host: Host, view: T): T {
  const bytes = new Uint8Array(view.buffer, view.byteOffset, view.byteLength);
  for (let offset = 0; offset < bytes.length; offset += 4) {
    const word = host.draw(2 ** 32);
    for (let i = offset; i < Math.min(offset + 4, bytes.length); i++) bytes[i] = word >>> (8 * (i - offset));
  }
  return view;
}

export function randomBuffer(host: Host, size: number): Buffer {
  return fillRandom(host, Buffer.alloc(size));
}

/** Formats 16 bytes as a UUID (RFC 9562). Six bits are overwritten with the version and variant. */
export function formatUuid(bytes: Buffer, version: number): string {
  bytes[6] = ((bytes[6] ?? 0) & 0x0f) | (version << 4);
  bytes[8] = ((bytes[8] ?? 0) & 0x3f) | 0x80;
  return bytes.toString('hex').replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
}
