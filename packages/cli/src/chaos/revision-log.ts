/** Checks the revisions that members report to clients, and logs each report as a line of JSON. */
import { createWriteStream, type WriteStream } from 'node:fs';
import { type MemberReport, RevisionChecker } from '@polder/core/checkers/internal';

/** Limits the number of violations shown, because one bug often causes many. */
const MAX_VIOLATIONS = 5;

export class RevisionLog extends RevisionChecker {
  readonly #file: WriteStream;

  /** Appends up to `MAX_VIOLATIONS` distinct messages to `violations`, then a note if there are more. */
  constructor(path: string, violations: string[]) {
    const seenMessages = new Set<string>();
    super((_, message) => {
      if (seenMessages.size > MAX_VIOLATIONS || seenMessages.size === seenMessages.add(message).size) return;
      violations.push(
        seenMessages.size > MAX_VIOLATIONS
          ? `Further violations are omitted. ${path} has all responses.`
          : `${message}.`,
      );
    });
    // A write error only loses this log; the check continues.
    this.#file = createWriteStream(path).on('error', () => undefined);
  }

  override add(report: MemberReport): void {
    this.#file.write(`${JSON.stringify(report)}\n`);
    super.add(report);
  }

  close(): Promise<void> {
    return new Promise((resolve) => this.#file.end(resolve));
  }
}
