import { compare } from './compare.test-support.ts';

const prelude = `
  import http from 'node:http';
  import { once } from 'node:events';
  const serving = async (handler, client) => {
    const server = http.createServer(handler);
    await once(server.listen(0, '127.0.0.1'), 'listening');
    await client('http://127.0.0.1:' + server.address().port).finally(() => server.close().closeAllConnections());
  };
  const names = ['authorization', 'cookie', 'proxy-authorization', 'x-other'];
  const headers = Object.fromEntries(names.map((name) => [name, 'secret']));
  const listHeaders = (request, response) => response.end(names.filter((name) => name in request.headers).join());
  const redirectTo = (location) => (request, response) =>
    request.url === '/' ? response.writeHead(307, { location }).end() : listHeaders(request, response);
  const print = async (url) => console.log(await (await fetch(url, { headers })).text());
`;

compare(
  {
    'fetch keeps credentials on a redirect within the origin': `await serving(redirectTo('/there'), print);`,
    'fetch drops credentials on a redirect to another origin': `
      await serving(listHeaders, (other) => serving(redirectTo(other), print));`,
  },
  { prelude },
);
