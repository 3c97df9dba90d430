/** The orders in which tools and people read the names of migrations. */

const NATURAL_ORDER = new Intl.Collator('en', { numeric: true });
/** A version with any number of parts, such as `3`, `1_2` or `2024-01-31`. */
const VERSION = /(?<=^v?)\d+(?:[._-]\d+(?![a-z\d]))*/i;
const YEAR_LAST = /^(\d\d)[._-](\d\d)[._-](\d{4})(?!\d)/;
/** A counter without padding. Longer numbers may be dates. */
const COUNTER = /^[1-9]\d{0,4}$/;

export function compareNaturally(a: string, b: string): number {
  return NATURAL_ORDER.compare(a, b);
}

export function compareText(a: string, b: string): number {
  return Number(a > b) - Number(a < b);
}

/** Compares the versions that `pattern` finds, part by part. Names without a version come last. */
export function compareVersions(a: string, b: string, pattern: RegExp): number {
  const partsA = pattern.exec(a)?.[0].split(/\D/);
  const partsB = pattern.exec(b)?.[0].split(/\D/);
  if (partsA === undefined || partsB === undefined) return Number(partsA === undefined) - Number(partsB === undefined);
  for (let index = 0; index < Math.max(partsA.length, partsB.length); index++) {
    const difference = BigInt(partsA[index] ?? 0) - BigInt(partsB[index] ?? 0);
    if (difference !== 0n) return Number(difference);
  }
  return 0;
}

/** Whether `first` precedes `second` in natural order, as a version, as a date and as text. */
export function isOrderClear(first: string, second: string): boolean {
  if (compareNaturally(first, second) > 0) return false;
  const digitsA = VERSION.exec(first)?.[0].replace(/\D/g, '') ?? '';
  const digitsB = VERSION.exec(second)?.[0].replace(/\D/g, '') ?? '';
  if (digitsA !== '' && compareVersions(first, second, VERSION) > 0) return false;
  if ([first, second].every((name) => YEAR_LAST.test(name)) && !areDatesInOrder(first, second)) return false;
  if (isCountingUp(first, second)) return true;
  const areDates = digitsA.length >= 8 && digitsB.length >= 8;
  return first < second && !(areDates && digitsA > digitsB);
}

/** The day may come before or after the month. */
function areDatesInOrder(first: string, second: string): boolean {
  return ['$3$2$1', '$3$1$2'].every((form) => first.replace(YEAR_LAST, form) < second.replace(YEAR_LAST, form));
}

/** Nobody means 10 to run before 9. But 1.25 may be meant to run before 1.5. */
function isCountingUp(first: string, second: string): boolean {
  const partsA = first.split(/(\d+)/);
  const partsB = second.split(/(\d+)/);
  const index = partsA.findIndex((part, at) => part !== partsB[at]);
  const a = partsA[index] ?? '';
  const b = partsB[index] ?? '';
  return Number(b) === Number(a) + 1 || (COUNTER.test(a) && COUNTER.test(b) && partsA[index - 1] !== '.');
}
