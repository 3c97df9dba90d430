/** The order of keys. Unlike a locale's order, it is the same everywhere. */

export function compareCodeUnits(a: string, b: string): number {
  return a < b ? -1 : a === b ? 0 : 1;
}

/** Like `compareCodeUnits`, for a first text that is valid UTF-8. */
export function compareUtf8(bytes: Uint8Array, start: number, end: number, text: string): number {
  let index = 0;
  for (let offset = start; offset < end; index++) {
    if (index >= text.length) return 1;
    let point = bytes[offset++] as number;
    if (point >= 0x80) {
      const trailCount = point < 0xe0 ? 1 : point < 0xf0 ? 2 : 3;
      point &= 0x3f >> trailCount;
      for (let i = 0; i < trailCount; i++) point = (point << 6) | ((bytes[offset++] as number) & 0x3f);
    }
    if (point > 0xffff) {
      const order = 0xd7c0 + (point >> 10) - text.charCodeAt(index++);
      if (order !== 0 || index === text.length) return order || 1;
      point = 0xdc00 + (point & 0x3ff);
    }
    if (point !== text.charCodeAt(index)) return point - text.charCodeAt(index);
  }
  return index - text.length;
}
