/**
 * Merges session tokens, because concurrent calls of one session each return a token that lacks the others' writes. A
 * token has a format and a store ID (varints), a hybrid time (8 bytes, big-endian), and a version vector: its size, and
 * then each origin and count, sorted by origin. `@polder/core` defines it, in registers/causal-context.ts.
 */
import { BinaryReader, BinaryWriter } from '@bufbuild/protobuf/wire';

const TIME_BYTES = 8;

function parseToken(token: string) {
  const bytes = Buffer.from(token, 'base64url');
  const reader = new BinaryReader(bytes);
  reader.uint32();
  reader.uint32();
  const header = bytes.subarray(0, reader.pos);
  reader.pos += TIME_BYTES;
  const time = bytes.subarray(header.length, reader.pos);
  const counts = Array.from({ length: reader.uint32() }, () => [reader.string(), Number(reader.uint64())] as const);
  return { header, time, counts };
}

/** Both tokens must come from a member. */
export function mergeTokens(earlier: string, later: string): string {
  const a = parseToken(earlier);
  const b = parseToken(later);
  const counts = new Map(a.counts);
  for (const [origin, count] of b.counts) counts.set(origin, Math.max(count, counts.get(origin) ?? 0));
  const writer = new BinaryWriter()
    .raw(b.header)
    .raw(a.time.compare(b.time) > 0 ? a.time : b.time)
    .uint32(counts.size);
  for (const [origin, count] of [...counts].sort(([x], [y]) => (x < y ? -1 : 1))) writer.string(origin).uint64(count);
  return Buffer.from(writer.finish()).toString('base64url');
}
