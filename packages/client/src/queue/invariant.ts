/** Checks an invariant of SPEC.md. A violation is a bug, so the caller must not go on. */
export function assertInvariant(holds: boolean, invariant: string): void {
  if (holds) return;
  const message = `The job queue has violated its invariant "${invariant}". Report this as a bug in Polder.`;
  throw Object.assign(new Error(message), { code: 'AssertionError' });
}
