// Declares the few platform APIs that the I/O-free core uses. They are identical in Node, browsers and workers. None of
// them is a clock, a random source or a timer.
declare class TextEncoder {
  encode(text: string): Uint8Array<ArrayBuffer>;
}
declare class TextDecoder {
  constructor(label?: string, options?: { fatal?: boolean; ignoreBOM?: boolean });
  decode(bytes: Uint8Array): string;
}
interface JSON {
  /** Wraps a JSON primitive that `stringify` emits verbatim. */
  rawJSON(text: string): { readonly rawJSON: string };
  isRawJSON(value: unknown): value is { readonly rawJSON: string };
}
