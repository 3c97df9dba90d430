import { compareWithNode } from './compare.ts';

const prelude = `
  import cluster from 'node:cluster';
  import net from 'node:net';
  import { fork } from 'node:child_process';
  import { once } from 'node:events';
  import { readFileSync, writeFileSync } from 'node:fs';
  import { text } from 'node:stream/consumers';
  import { fileURLToPath } from 'node:url';
  import { isMainThread, MessageChannel, parentPort, receiveMessageOnPort, Worker, workerData } from 'node:worker_threads';
  const log = console.log;
`;

/**
 * Returns the source files of a parent program and a child program. The parent's code can use the variable `childPath`.
 * Only the parent prints output.
 */
function parentAndChild(parent: string, child: string): Record<string, string> {
  return {
    'main.mjs': `${prelude} const childPath = fileURLToPath(new URL('./child.mjs', import.meta.url)); ${parent}`,
    'child.mjs': `${prelude} ${child}`,
  };
}

compareWithNode(
  {
    'a child exchanges messages as JSON, and ends when its channel is closed': parentAndChild(
      `const child = fork(childPath, ['a', 1], { env: { NAME: 'mine' } });
       for (const name of ['spawn', 'disconnect']) child.on(name, () => log(name));
       child.send({ date: new Date(0), gone: undefined });
       log((await once(child, 'message'))[0], child.connected);
       child.disconnect();
       log(await once(child, 'exit'), child.exitCode, child.connected);
       child.send('late', ({ code }) => log(code));`,
      `process.on('message', (message) => process.send([message, process.argv.slice(2), process.env.NAME, process.connected]));`,
    ),
    'a child ends when it has nothing left to do': parentAndChild(
      `log(await once(fork(childPath).on('message', (message) => log(message)), 'close'));`,
      `setInterval(() => {}, 1_000).unref();
       net.createServer().listen(0, '127.0.0.1').unref();
       setTimeout(() => (process.exitCode = 3), 5);
       process.once('beforeExit', () => process.send('before exit'));`,
    ),
    'a child shares files and ports with its parent, and its port closes when it exits': parentAndChild(
      `writeFileSync('shared', 'from the parent');
       const child = fork(childPath);
       const [port] = await once(child, 'message');
       log(await text(net.connect(port, '127.0.0.1')));
       log(child.kill(), await once(child, 'exit'), child.signalCode);
       net.connect(port, '127.0.0.1').on('error', ({ code }) => log(code));`,
      `const server = net.createServer((socket) => socket.end(readFileSync('shared')));
       server.listen(0, '127.0.0.1', () => process.send(server.address().port));`,
    ),
    'a child can catch SIGINT, but not SIGKILL': parentAndChild(
      `const child = fork(childPath);
       log((await once(child, 'message'))[0] === process.pid, process.kill(child.pid, 0));
       process.kill(child.pid, 'SIGINT');
       log((await once(child, 'message'))[0]);
       child.kill('SIGKILL');
       log(await once(child, 'exit'), child.kill());
       try { process.kill(child.pid, 'SIGNONE'); } catch ({ code }) { log(code); }`,
      `process.on('SIGINT', (...args) => process.send(args)).on('message', () => {}).send(process.ppid);`,
    ),
    'a thread receives workerData, posts cloned messages, and exits': parentAndChild(
      `const worker = new Worker(childPath, { workerData: new Map([['a', 1n]]), argv: [1] });
       worker.on('online', () => log('online')).on('message', (message) => log(message));
       log(isMainThread, parentPort, await once(worker, 'exit'), worker.threadId);`,
      `for (const message of [workerData, isMainThread, process.argv.slice(2)]) parentPort.postMessage(message);`,
    ),
    'an uncaught error in a thread reaches its parent': parentAndChild(
      `const worker = new Worker(childPath);
       worker.on('error', ({ name, message }) => log(name, message)).on('exit', (code) => log(code));`,
      `setTimeout(() => { throw new RangeError('in the thread'); }, 1);`,
    ),
    'a thread exits or is terminated without ending its process': parentAndChild(
      `log(await once(new Worker(childPath, { workerData: 7 }), 'exit'));
       const worker = new Worker(childPath);
       await once(worker, 'message');
       log(await worker.terminate());`,
      `if (workerData) process.exit(workerData);
       parentPort.on('message', () => {}).postMessage('waiting');`,
    ),
    'a thread receives transferred buffers and ports, and shares memory': parentAndChild(
      `const { port1, port2 } = new MessageChannel();
       const [moved, shared] = [new ArrayBuffer(4), new Int32Array(new SharedArrayBuffer(4))];
       new Worker(childPath).postMessage({ moved, shared, ports: [port2] }, [moved, port2]);
       log(moved.byteLength, await new Promise((done) => port1.once('message', done)), shared[0]);
       port1.close();`,
      `parentPort.once('message', ({ moved, shared, ports: [port] }) => {
         Atomics.add(shared, 0, 5);
         port.postMessage(moved.byteLength);
       });`,
    ),
    'a channel buffers messages until a listener is added': `${prelude}
      const { port1, port2 } = new globalThis.MessageChannel();
      for (const message of [1, 2, 3]) port1.postMessage(message);
      log(receiveMessageOnPort(port2));
      port2.onmessage = ({ data }) => (log(data), data === 3 && port1.close());
      port2.on('close', () => log('closed'));
      try { port1.postMessage(() => {}); } catch ({ name }) { log(name); }`,
    'the workers of a cluster share a port, and report how they exited': parentAndChild(
      `cluster.setupPrimary({ exec: childPath, args: [] });
       const workers = ['a', 'b'].map((NAME) => cluster.fork({ NAME }));
       const [[{ port }], [second]] = await Promise.all(workers.map((worker) => once(worker, 'listening')));
       const answers = [];
       for (const _ of [1, 2, 3, 4]) answers.push(await text(net.connect(port, '127.0.0.1')));
       log(cluster.isPrimary, port === second.port, answers.sort(), Object.keys(cluster.workers).length);
       workers[0].process.kill('SIGKILL');
       const [exited, ...status] = await once(cluster, 'exit');
       log(exited === workers[0], status, exited.isDead(), exited.exitedAfterDisconnect);
       log(await once(workers[1].disconnect(), 'exit'), workers[1].exitedAfterDisconnect);`,
      `net.createServer((socket) => socket.end(process.env.NAME + cluster.isWorker)).listen(0, '127.0.0.1');`,
    ),
  },
  { virtualSeconds: 2, posixOnly: ['a child can catch SIGINT, but not SIGKILL'] },
);
