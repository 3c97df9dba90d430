/** Returns the command that users type to run this program: `npx polder` after a local npm install. */
export function polderCommand(): string {
  return (process.env['npm_command'] ?? '') === '' ? 'polder' : 'npx polder';
}

export { shellQuote } from '@polder/client/membership';
