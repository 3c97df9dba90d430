/** Errors, assertions, argument checks, bytes and UTF-8, for packages that must not load the protocols of `@polder/core`. */
export * as argumentChecks from './argument-checks.ts';
export { assert } from './assert.ts';
export { ByteReader, text, utf8 } from './bytes.ts';
export { PolderError } from './error.ts';
