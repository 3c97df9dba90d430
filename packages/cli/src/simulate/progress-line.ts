/**
 * Shows progress on stderr. On a TTY it keeps overwriting one line; otherwise it prints a new line every few seconds.
 */
import type { Terminal } from '../terminal.ts';

const TTY_INTERVAL_MS = 200;
const NON_TTY_INTERVAL_MS = 10_000;

interface OutputStream {
  readonly isTTY?: boolean;
  readonly columns?: number;
  write(text: string): unknown;
}

export class ProgressLine {
  readonly #terminal: Terminal;
  readonly #stream: OutputStream;
  readonly #getText: (isTty: boolean) => string;
  readonly #timer: NodeJS.Timeout;

  /** Calls `getText` for each update, and prints nothing if the result is ''. */
  constructor(terminal: Terminal, getText: (isTty: boolean) => string, stream: OutputStream = process.stderr) {
    this.#terminal = terminal;
    this.#stream = stream;
    this.#getText = getText;
    this.#timer = setInterval(() => this.#show(), stream.isTTY === true ? TTY_INTERVAL_MS : NON_TTY_INTERVAL_MS);
    this.#timer.unref();
  }

  /** Prints a line that is not overwritten. */
  print(text: string): void {
    this.#clear();
    this.#terminal.progress(text);
  }

  end(): void {
    clearInterval(this.#timer);
    this.#clear();
  }

  #show(): void {
    const { isTTY, columns = 80 } = this.#stream;
    const text = this.#getText(isTTY === true);
    if (text === '') return;
    if (isTTY !== true) this.#terminal.progress(text);
    else this.#stream.write(`\r\u001b[K${text.slice(0, columns - 1)}`);
  }

  #clear(): void {
    if (this.#stream.isTTY === true) this.#stream.write('\r\u001b[K');
  }
}
