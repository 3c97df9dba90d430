/** Access to localStorage. If storage is blocked or full, nothing is stored. */

export function readStored(key: string): string | null {
  try {
    return localStorage.getItem(key);
  } catch {
    return null;
  }
}

export function writeStored(key: string, text: string): void {
  try {
    localStorage.setItem(key, text);
  } catch {
    // Ignored: callers also keep the value in memory until the page is closed.
  }
}
