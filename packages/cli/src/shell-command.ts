/** Returns the command that users type to run this program: `npx polder` if npm started it, otherwise `polder`. */
export function polderCommand(): string {
  return (process.env['npm_command'] ?? '') === '' ? 'polder' : 'npx polder';
}

export { shellQuote } from '@polder/client/internal/membership';
