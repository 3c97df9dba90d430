/** Access to Web Storage. If storage is blocked or full, nothing is stored. */

type StorageName = 'localStorage' | 'sessionStorage';

export function readStored(key: string, storage: StorageName = 'localStorage'): string | null {
  try {
    return globalThis[storage].getItem(key);
  } catch {
    return null;
  }
}

export function writeStored(key: string, text: string, storage: StorageName = 'localStorage'): void {
  try {
    globalThis[storage].setItem(key, text);
  } catch {
    // Ignored: callers also keep the value in memory until the page is closed.
  }
}
