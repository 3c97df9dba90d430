/** A member of a liferaft cluster. The package leaves the transport to its user: here each packet has a TCP connection. */
import { connect, createServer } from 'node:net';
import { json } from 'node:stream/consumers';
import LifeRaft from '@markwylde/liferaft';
import { others, own } from '../addresses.mjs';

const PORT = 23_338;

class TcpRaft extends LifeRaft {
  write(packet, answered) {
    const socket = connect(PORT, this.address).end(JSON.stringify(packet));
    socket.setTimeout(300, () => socket.destroy());
    void json(socket).then((answer) => answered(undefined, answer), answered);
  }
}

const raft = new TcpRaft(own);
for (const address of others) raft.join(address);
globalThis.polder?.expose(() => ({ leads: raft.state === LifeRaft.LEADER, term: raft.term }));

createServer({ allowHalfOpen: true }, (socket) => {
  let text = '';
  socket.on('error', () => {}).on('data', (chunk) => (text += chunk));
  socket.on('end', () => {
    if (text !== '') raft.emit('data', JSON.parse(text), async (answer) => socket.end(JSON.stringify(await answer)));
    // The package does not respond to heartbeats.
    setImmediate(() => socket.end());
  });
}).listen(PORT, own);
