import { createServer } from 'node:http';

createServer((_request, response) => {
  response.write('begin, ');
  setTimeout(() => response.end('end'), 20);
}).listen(80);
