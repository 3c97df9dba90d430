/** A member of a liferaft cluster. liferaft has no transport, so this file opens one TCP connection per packet. */
import { connect, createServer } from 'node:net';
import { json } from 'node:stream/consumers';
import LifeRaft from '@markwylde/liferaft';
import { others, own } from '../addresses.mjs';

const PORT = 23_338;

class TcpRaft extends LifeRaft {
  write(packet, callback) {
    const socket = connect(PORT, this.address).end(JSON.stringify(packet));
    socket.setTimeout(300, () => socket.destroy());
    void json(socket).then((response) => callback(undefined, response), callback);
  }
}

const raft = new TcpRaft(own);
for (const address of others) raft.join(address);
globalThis.polder?.expose(() => ({ leads: raft.state === LifeRaft.LEADER, term: raft.term }));

createServer({ allowHalfOpen: true }, (socket) => {
  let text = '';
  socket.on('error', () => {}).on('data', (chunk) => (text += chunk));
  socket.on('end', () => {
    if (text !== '')
      raft.emit('data', JSON.parse(text), async (response) => socket.end(JSON.stringify(await response)));
    // liferaft does not respond to heartbeats, so close the connection even without a response.
    setImmediate(() => socket.end());
  });
}).listen(PORT, own);
