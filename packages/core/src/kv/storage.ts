import type { Engine } from './engine.ts';

/** A member's engines, by name. */
export interface Storage {
  /** Opens an engine, or creates an empty one. The outcome arrives later, as a disk event with `token`. */
  open(token: number, name: string): void;
  /** Creates an empty engine and replaces any earlier one of that name. */
  create(token: number, name: string): void;
  /** Returns an open engine. */
  engine(name: string): Engine;
  /**
   * Quarantines an engine: closes it, if it is open, and durably frees its name. With `keepFile`, its file becomes
   * `damaged-store` and replaces an earlier one. A missing file is no error. Without this method, a member whose store
   * is damaged stops.
   */
  setAside?(token: number, name: string, keepFile: boolean): void;
  /** Closes and removes every other engine soon. A failure only costs disk space until the next `open`. */
  keepOnly(name: string): void;
}
