/**
 * Formats and parses tags. A tag identifies and orders the versions of a register. Its string form, used in JSON,
 * shells and logs, is `physicalMs.logical@member.incarnation.boot`. Here, `incarnation` is the ID of the member's data
 * directory, and `boot` counts the member's starts on that directory.
 */
import type { Tag } from '@polder/core/registers';
import { invalidRequest } from './error.ts';

const TAG_PATTERN = /^(\d{1,16})\.(\d{1,16})@(\d{1,16})\.(\d{1,16})\.(\d{1,16})$/;

export function formatTag({ time, member, incarnation, boot }: Tag): string {
  return `${time.physicalMs}.${time.logical}@${member}.${incarnation}.${boot}`;
}

/** Parses the output of `formatTag`. Throws `InvalidRequest` if the string is malformed. */
export function parseTag(text: string): Tag {
  const numbers = TAG_PATTERN.exec(text)?.slice(1).map(Number) ?? [];
  const [physicalMs, logical, member, incarnation, boot] = numbers;
  if (
    physicalMs === undefined ||
    logical === undefined ||
    member === undefined ||
    incarnation === undefined ||
    boot === undefined ||
    physicalMs >= 2 ** 48 ||
    logical >= 2 ** 16 ||
    !numbers.every(Number.isSafeInteger)
  ) {
    throw invalidRequest('the tag is malformed. Pass a tag from an earlier response unchanged');
  }
  return { time: { physicalMs, logical }, member, incarnation, boot };
}
