import { createRequire } from 'node:module';
import { pathToFileURL } from 'node:url';
import { expect, it } from 'vitest';
import { compareWithNode } from '../../../test/node/comparison/compare.ts';
import { runProgram } from '../../../test/node/run-program.ts';

const { resolve } = createRequire(import.meta.url);
const prelude = `import bcrypt from ${JSON.stringify(pathToFileURL(resolve('bcrypt')))}; import argon2 from ${JSON.stringify(pathToFileURL(resolve('argon2')))};
  const show = async (...calls) => { for (const call of calls) console.log(await (async () => call())().catch(({ message }) => message)); };`;

compareWithNode(
  {
    'bcrypt accepts only the right password, and ignores bytes beyond the 72nd': `
      const [hash, long] = [await bcrypt.hash('secret', 4), bcrypt.hashSync('a'.repeat(72) + 'b', 4)];
      console.log(/^\\$2b\\$04\\$[./A-Za-z0-9]{53}$/.test(hash), hash === await bcrypt.hash('secret', 4), bcrypt.getRounds(hash), bcrypt.hashSync('secret', hash) === hash);
      await show(...['secret', 'Secret', '', Buffer.from('secret')].map((password) => () => bcrypt.compare(password, hash)));
      console.log(bcrypt.compareSync('secret', hash.replace('2b', '2a')), bcrypt.compareSync('a'.repeat(72), long), bcrypt.compareSync('a'.repeat(71), long));
      bcrypt.genSalt(1, 'a', (error, salt) => console.log(error, salt.slice(0, 7), salt.length));`,
    'bcrypt rejects invalid salts and hashes': `
      await show(() => bcrypt.hash('a', 'salt'), () => bcrypt.hashSync('a', 'salt'), () => bcrypt.compare('a', 'hash'), () => bcrypt.getRounds('hash'), () => bcrypt.hash());`,
    'a salt from outside the simulator produces the real hash': `
      const hash = await bcrypt.hash('secret', '$2b$04$abcdefghijklmnopqrstuu');
      console.log(hash, await bcrypt.compare('secret', hash), await bcrypt.compare('wrong', hash));
      const other = await argon2.hash('secret', { salt: Buffer.alloc(16), memoryCost: 1024, secret: Buffer.from('pepper') });
      console.log(other, await argon2.verify(other, 'secret'));`,
    'argon2 accepts only the right password and secret': `
      const options = { memoryCost: 1024, secret: Buffer.from('pepper'), type: argon2.argon2i };
      const hash = await argon2.hash('secret', options);
      console.log(hash.length, hash.slice(0, 29), hash === await argon2.hash('secret', options), argon2.needsRehash(hash));
      await show(() => argon2.verify(hash, 'secret', options), () => argon2.verify(hash, 'wrong', options), () => argon2.verify(hash, 'secret'));
      await show(...[{ hashLength: 1 }, { memoryCost: 1 }, { timeCost: 0 }, { parallelism: 0 }, { salt: Buffer.of(1) }].map((bad) => () => argon2.hash('a', bad)));`,
  },
  { prelude, processes: 1 },
);

it('in the simulator, hashing a password lets other events run, and skips the expensive computation', async () => {
  const { lines } = await runProgram(`${prelude}
    setTimeout(() => console.log('timer'), 0);
    const hashes = [bcrypt.hash('a', bcrypt.genSaltSync(31)), argon2.hash('a', { timeCost: 2 ** 31 })];
    await Promise.all(hashes.map((hash) => hash.then(() => console.log('hashed'))));`);
  expect(lines).toEqual(['1: timer', '1: hashed', '1: hashed']);
});
