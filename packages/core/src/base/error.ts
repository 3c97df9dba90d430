import { brandClass } from './brand.ts';

/** An operational error, as opposed to a bug. Programs may rely on `code`. The message says what to do. */
export class PolderError extends Error {
  override readonly name: string = 'PolderError';
  readonly code: string;

  constructor(code: string, message: string, options?: { cause?: unknown }) {
    super(message, options);
    this.code = code;
  }

  static {
    brandClass(this, 'PolderError');
  }
}
