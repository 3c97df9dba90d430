/** Estimated encoded size of a number, or of the syntax around a value. */
const VALUE_BYTES = 8;

/**
 * Estimates the encoded size of the public fields of `root` without copying them, stopping once the estimate exceeds
 * `maxBytes`. Below the root, only arrays, sets, maps and plain objects are traversed, so that a logger or a socket
 * does not count.
 */
export function estimateBytes(root: object, maxBytes: number): number {
  const seen = new Set<object>();
  const stack: Iterator<unknown>[] = [Object.values(root).values()];
  let bytes = 0;
  for (let top = stack.at(-1); top !== undefined && bytes <= maxBytes; top = stack.at(-1)) {
    const next = top.next();
    if (next.done === true) {
      stack.pop();
      continue;
    }
    const { value } = next;
    bytes += typeof value === 'string' ? value.length + 2 : VALUE_BYTES;
    if (typeof value !== 'object' || value === null || seen.has(value)) continue;
    seen.add(value);
    if (ArrayBuffer.isView(value) || value instanceof ArrayBuffer) bytes += value.byteLength;
    else stack.push(iterateChildren(value));
  }
  return bytes;
}

function iterateChildren(value: object): Iterator<unknown> {
  if (Array.isArray(value) || value instanceof Set || value instanceof Map) return value.values();
  const prototype: unknown = Object.getPrototypeOf(value);
  return (prototype === Object.prototype || prototype === null ? Object.values(value) : []).values();
}
