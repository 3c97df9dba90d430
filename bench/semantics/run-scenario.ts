/** Runs one scenario against one library, and prints the verdict as JSON. Arguments: `<library> <scenario index>`. */
import type { Library } from './library.ts';
import { scenarios } from './scenarios.ts';

const [name, index] = process.argv.slice(2);
const { library } = (await import(`./${name}-library.ts`)) as { library: Library };
const scenario = scenarios[Number(index)];
if (scenario === undefined) throw new Error(`there is no scenario ${index}`);
console.log(JSON.stringify(await scenario.check(library)));
process.exit(0);
