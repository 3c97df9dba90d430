/** Hints for words that are commands of similar programs. The nearest spelling would mislead: `set` is not `get`. */
import { CommandError, ExitCode } from './exit-code.ts';
import { polderCommand } from './shell-command.ts';

const HINTS: readonly { readonly words: readonly string[]; readonly format: (polder: string) => string }[] = [
  { words: ['set'], format: (polder) => `To write a key, run: ${polder} put KEY VALUE` },
  { words: ['delete', 'rm', 'remove'], format: (polder) => `To delete a key, run: ${polder} del KEY` },
  {
    words: ['list', 'ls', 'keys'],
    format: (polder) =>
      `To list the keys, run: ${polder} get --prefix ""\nTo list the members, run: ${polder} member list`,
  },
  { words: ['start', 'run'], format: (polder) => `To start a cluster, run: ${polder} up` },
  {
    words: ['stop', 'down', 'kill'],
    format: (polder) =>
      `To stop a cluster, press Ctrl-C where "${polder} up" runs.\nTo kill one member, run: ${polder} fail MEMBER`,
  },
  { words: ['version'], format: (polder) => `To print the version, run: ${polder} --version` },
];

/** Throws a usage error if `word` is such a command. */
export function rejectForeignCommand(word: string | undefined): void {
  const hint = HINTS.find(({ words }) => words.some((each) => each === word));
  if (hint !== undefined)
    throw new CommandError(ExitCode.usage, `unknown command '${word}'\n${hint.format(polderCommand())}`);
}
