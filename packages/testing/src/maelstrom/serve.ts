import { randomInt } from 'node:crypto';
import { realpathSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { MessageNode, type NodeProgram } from './node.ts';

/**
 * Runs the program as a Maelstrom node if the calling module is the main module, and does nothing if that module was
 * imported. Messages arrive on stdin and leave on stdout, one JSON object per line. Errors go to stderr. Maelstrom
 * never restarts the process, so saved values stay in memory.
 *
 * @param program Called once with the node, to register its handlers. The same function can be passed to `nodes`.
 * @param meta The calling module's `import.meta`, which tells whether it is the main module.
 */
export function serve(program: NodeProgram, { main, filename }: ImportMeta): void {
  if (!(main ?? realpathSync(process.argv[1] ?? '') === filename)) return;
  const node = new MessageNode({
    stored: {},
    send: (src, dest, body) => process.stdout.write(`${JSON.stringify({ src, dest, body })}\n`),
    setTimer: (afterMs, onExpired) => {
      const timer = setTimeout(onExpired, afterMs);
      return () => clearTimeout(timer);
    },
    onHandlerError: (type, error) =>
      process.stderr.write(`${type}: ${error instanceof Error ? error.stack : String(error)}\n`),
    save: async () => {},
    nowMs: () => performance.now(),
    wallMs: () => Date.now(),
    draw: (bound) => randomInt(bound),
    expose: () => {},
  });
  program(node);
  const lines = createInterface({ input: process.stdin });
  lines.on('line', (line) => {
    const { src, body } = JSON.parse(line);
    node.receive(src, body);
  });
  // Exit when stdin closes: the parent process is gone, and pending timers must not keep this node alive.
  lines.on('close', () => process.exit());
}
