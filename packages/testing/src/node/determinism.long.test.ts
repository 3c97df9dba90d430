import { execFile } from 'node:child_process';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, it } from 'vitest';
import { fingerprintRun } from '../../test/node/determinism.ts';
import { runProgram } from '../../test/node/run-program.ts';

const SERVICE = `
  import { randomUUID } from 'node:crypto';
  import { appendFile, readFile } from 'node:fs/promises';
  import { createServer } from 'node:http';
  const next = Number(process.env.MEMBER) % Number(process.env.MEMBERS) + 1;
  createServer(async (request, response) => {
    await appendFile('calls', randomUUID().slice(0, 8));
    const others = request.url === '/' ? await fetch('http://member-' + next + '/other').then((r) => r.text(), String) : '';
    setTimeout(async () => response.end(Date.now() + others + await readFile('calls', 'utf8')), 10 * Math.random());
  }).listen(80);
`;

it('the same seed gives the same run, both in this process and in a new one', async () => {
  const folder = temporaryDirectory();
  const file = join(folder, 'service.ts');
  await writeFile(file, SERVICE);
  const fingerprint = await fingerprintRun(file, 3);
  expect(await fingerprintRun(file, 3)).toBe(fingerprint);
  expect(await fingerprintRun(file, 4)).not.toBe(fingerprint);
  const fixture = fileURLToPath(new URL('../../test/node/determinism.ts', import.meta.url));
  const { stdout } = await promisify(execFile)(process.execPath, [fixture, file]);
  expect(stdout).toBe(fingerprint);
});

it.each([
  ['http', 'createServer', 'net', 'close'],
  ['http', 'createServer', 'net', 'closeAllConnections'],
  ['https', 'createServer', 'tls', 'closeIdleConnections'],
  ['http2', 'createSecureServer', 'tls', 'close'],
])('%s.%s over %s: %s ends connections in the order of their arrival', async (module, create, transport, close) => {
  const { lines } = await runProgram(`
    import { once } from 'node:events';
    import { ${create} } from 'node:${module}';
    import { connect } from 'node:${transport}';
    const server = ${create}({ allowHTTP1: true }, ({ socket, url }, response) => {
      socket.on('close', () => console.log(url));
      response.end();
    }).listen(81);
    for (let n = 0; n < 20; n++) {
      const socket = connect(81, 'localhost');
      socket.write('GET /' + n + ' HTTP/1.1\\r\\nHost: localhost\\r\\n\\r\\n');
      await once(socket, 'data');
    }
    server.${close}();`);
  expect(lines).toEqual(Array.from({ length: 20 }, (_, n) => `1: /${n}`));
});

it.each(['goaway(0, 1)', 'destroy()'])('after %s, HTTP/2 streams close in the same order in each run', async (call) => {
  const source = `
    import { connect, createServer } from 'node:http2';
    createServer().on('stream', (stream) => stream.on('error', () => {}).id === 39 && stream.session.${call}).listen(81);
    const session = connect('http://localhost:81').on('error', () => {});
    for (let n = 0; n < 20; n++) session.request().resume().on('error', () => {}).on('close', () => console.log(n));`;
  const { lines } = await runProgram(source);
  expect(lines.length).toBeGreaterThan(10);
  for (let run = 0; run < 3; run++) expect((await runProgram(source)).lines).toEqual(lines);
});
