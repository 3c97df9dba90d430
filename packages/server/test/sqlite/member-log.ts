const PINO_ERROR_LEVEL = 50;

/** Returns whether a line of a member's log reports an error or damaged pages, and not just a slow or unreachable peer. */
export function reportsDamage(line: string): boolean {
  const { level, err, pages } = JSON.parse(line) as { level: number; err?: unknown; pages?: unknown };
  return level >= PINO_ERROR_LEVEL || err !== undefined || pages !== undefined;
}
