import { assert } from '@polder/core';
import { type Command, Option } from 'commander';

/** Accepts an old flag as an alias of `newFlag`. Passing both is a usage error. */
export function addDeprecatedAlias(command: Command, oldFlagSpec: string, newFlag: string): void {
  const option = command.options.find(({ long }) => long === newFlag);
  assert(option !== undefined, 'a flag must be defined before its alias');
  const alias = new Option(oldFlagSpec, `deprecated: use ${newFlag}`).conflicts(option.attributeName());
  if (option.parseArg !== undefined) alias.argParser(option.parseArg);
  command.addOption(alias).hook('preAction', () => {
    const value: unknown = command.getOptionValue(alias.attributeName());
    if (value !== undefined) command.setOptionValue(option.attributeName(), value);
  });
}
