import { describeArgument } from '../base/argument-checks.ts';
import { utf8 } from '../base/bytes.ts';
import { PolderError } from '../base/error.ts';

/** Maximum length of a member id in UTF-8 bytes. Ids are limited because every message with a clock contains them. */
export const MAX_MEMBER_ID_BYTES = 255;

/** Lone surrogates are invalid in ids. They have no UTF-8 form, so two distinct ids could encode to the same bytes. */
const LONE_SURROGATE = /\p{Surrogate}/u;

/** Whether the id is valid in a clock: any well-formed string of 1 to 255 bytes, including `__proto__`. */
export function isMemberId(id: string): boolean {
  if (typeof id !== 'string' || id.length === 0 || id.length > MAX_MEMBER_ID_BYTES || LONE_SURROGATE.test(id))
    return false;
  return id.length * 3 <= MAX_MEMBER_ID_BYTES || utf8(id).length <= MAX_MEMBER_ID_BYTES;
}

/** Throws `InvalidMemberId`. */
export function checkMemberId(id: string): void {
  if (isMemberId(id)) return;
  throw new PolderError(
    'InvalidMemberId',
    `The member id must be a well-formed string of 1 to ${MAX_MEMBER_ID_BYTES} bytes, but is ${describeArgument(id)}. Usage: clock.tick('alice')`,
  );
}
