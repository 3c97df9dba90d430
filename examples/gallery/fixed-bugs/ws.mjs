/** Broadcasts batches of compressed messages. Each `send` must call its callback. */
import { mustSettle, serve, subject as WebSocket } from './service.mjs';

const server = new WebSocket.Server({ port: 80, perMessageDeflate: true });
server.on('connection', (socket) => socket.on('error', () => {}));

const send = (socket, message) => mustSettle('the callback of send', new Promise((done) => socket.send(message, done)));

serve({
  async broadcast(id) {
    const batch = Array.from({ length: 5 }, (_, at) => `update ${id}.${at} `.repeat(200));
    await Promise.all([...server.clients].flatMap((socket) => batch.map((message) => send(socket, message))));
  },
});
