/** Whether a file in a member's directory is a store, named `store-INDEX-TERM`. */
export function isStoreName(name: string): boolean {
  return /^store-[0-9]+-[0-9]+$/.test(name);
}

/** The file name under which the last corrupt store is kept for diagnosis. The member never opens that file again. */
export const DAMAGED_STORE = 'damaged-store';
