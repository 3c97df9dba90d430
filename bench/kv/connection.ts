/** `responseSize` is in bytes, or null if the request failed. */
export type ResponseCallback = (responseSize: number | null) => void;

/** The protocol-independent interface through which the load generator sends requests. */
export interface Connection {
  /** The caller may reuse `message` as soon as this returns. */
  call(path: string, message: Uint8Array, onResponse: ResponseCallback): void;
  close(): void;
}
