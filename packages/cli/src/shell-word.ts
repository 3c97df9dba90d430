/** Returns the command that users type to run this program. After a local npm install, that needs npx. */
export function polderCommand(): string {
  return (process.env['npm_command'] ?? '') === '' ? 'polder' : 'npx polder';
}

export { shellWord } from '@polder/client/membership';
