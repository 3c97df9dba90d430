const MAX_WARNINGS = 100;
const warnedSubjects = new Set<string>();

/** Emits a process warning, unless there was one with this code and subject. */
export function warnOnce(code: string, subject: string, message: string): void {
  if (warnedSubjects.has(code + subject) || warnedSubjects.size >= MAX_WARNINGS) return;
  warnedSubjects.add(code + subject);
  // Browsers have no `process`.
  globalThis.process?.emitWarning?.(message, { code });
}
