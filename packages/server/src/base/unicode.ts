/**
 * Strict UTF-8 helpers. They never substitute replacement characters, which could make different names or passwords
 * equal.
 */
const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** Returns null if the bytes are not valid UTF-8. */
export function decodeStrictUtf8(bytes: Uint8Array): string | null {
  try {
    return decoder.decode(bytes);
  } catch {
    return null;
  }
}

/** Returns whether a string has an exact UTF-8 encoding, that is, contains no lone surrogate. */
export function isWellFormed(text: string): boolean {
  // All supported Node versions have this method, but the configured TypeScript `lib` does not.
  return (text as unknown as { isWellFormed(): boolean }).isWellFormed();
}
