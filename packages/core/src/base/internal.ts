/** What Polder's other packages need. These names are not public, and may change in any release. */
export * as argumentChecks from './argument-checks.ts';
export { assert } from './assert.ts';
export { brandClass } from './brand.ts';
export { ByteReader, text, utf8 } from './bytes.ts';
export { PolderError } from './error.ts';
export { checkPeerVersion, missingPeerError, type PeerPackage } from './requirements.ts';
