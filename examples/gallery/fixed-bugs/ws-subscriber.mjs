import WebSocket from 'ws';

function connect() {
  new WebSocket('ws://member-1').on('error', () => {}).on('close', () => setTimeout(connect, 50));
}

connect();
