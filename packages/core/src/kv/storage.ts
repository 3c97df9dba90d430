import type { Engine } from './engine.ts';

/** Manages a member's storage engines by name. An engine is one instance of a key-value database. */
export interface Storage {
  /** Opens an engine, creating it if it does not exist. The outcome arrives later, as a disk event with `token`. */
  open(token: number, name: string): void;
  /** Creates an empty engine and replaces any earlier one of that name. */
  create(token: number, name: string): void;
  /** Returns an open engine. */
  engine(name: string): Engine;
  /**
   * Closes a damaged engine if it is open, and durably frees its name for reuse. With `keepFile`, the engine's file is
   * renamed to `damaged-store`, replacing any earlier file of that name. A missing file is not an error. If this method
   * is not implemented, a member shuts down when its store is damaged.
   */
  quarantine?(token: number, name: string, keepFile: boolean): void;
  /**
   * Closes and removes every engine except `name`, in the background. If this fails, disk space is wasted until the
   * next `open`.
   */
  keepOnly(name: string): void;
}
