/** Each member connects to the other two, and reconnects when a connection closes. */
import { connect, createServer } from 'node:net';
import Model from 'scuttlebutt/model.js';
import { others, own } from '../addresses.mjs';
import { serve } from './serve.mjs';

const model = new Model();
globalThis.polder?.expose(() => model.toJSON());
serve((key, value) => void model.set(key, value));

function replicate(socket) {
  const stream = model.createStream();
  socket.pipe(stream).pipe(socket);
  stream.on('error', () => socket.destroy());
  return socket.on('error', () => {}).on('close', () => stream.destroy());
}

function follow(address) {
  const socket = connect({ port: 23_343, host: address, keepAlive: true, keepAliveInitialDelay: 1_000 });
  replicate(socket).on('close', () => setTimeout(follow, 200, address));
}

createServer(replicate).listen(23_343, own);
for (const address of others) follow(address);
