/** `bytes` is the size of the response message, or null if the request failed. */
export type Done = (bytes: number | null) => void;

/** What a load needs of a connection, whatever the protocol. */
export interface Connection {
  /** The caller may reuse `message` as soon as this returns. */
  call(path: string, message: Uint8Array, done: Done): void;
  close(): void;
}
