/** Whether a file in a member's directory is a store, named `store-INDEX-TERM`. */
export function isStoreName(name: string): boolean {
  return /^store-[0-9]+-[0-9]+$/.test(name);
}

/** The last store that was found damaged. It is kept for diagnosis, and never opened again. */
export const DAMAGED_STORE = 'damaged-store';
