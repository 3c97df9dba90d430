/** Requests for the JSON gateway of an empty etcd-compatible server, and a transcript of etcd's responses. */
const base64 = (text: string): string => Buffer.from(text).toString('base64');
const LEASE_ID = '7587862072907233792';
const LEASE_HEX = BigInt(LEASE_ID).toString(16);
const KEY_IS_ABSENT = { target: 'CREATE', key: base64('q'), create_revision: 0 };

/** Each request is an object or a raw body. For an endless stream, `lines` says how many lines to read. */
const REQUESTS: readonly (readonly [path: string, request: object | string, lines?: number])[] = [
  ['/v3/kv/put', { key: base64('foo'), value: base64('bar') }],
  ['/v3/kv/put', { key: base64('foo'), value: base64('<&>'), prev_kv: true }],
  ['/v3/kv/range', { key: base64('foo') }],
  ['/v3beta/kv/range', { key: base64('foo'), countOnly: true, 'an unknown field': { key: 1 } }],
  ['/v3/kv/range', { key: 'AA==', range_end: 'AA==', limit: '1', sort_order: 'DESCEND', sort_target: 3 }],
  ['/v3/kv/range', `{"key":"${base64('foo')}"} and more`],
  ['/v3/kv/range', { key: base64('foo'), revision: 99 }],
  ['/v3/kv/range', {}],
  ['/v3/kv/range', ''],
  ['/v3/kv/nowhere', {}],
  ['/v3/lease/grant', `{"TTL":100,"ID":${LEASE_ID}}`],
  ['/v3/lease/grant', { TTL: 100, ID: LEASE_ID }],
  ['/v3/lease/keepalive', `{"ID":"${LEASE_ID}"} {"ID":5}`],
  ['/v3/lease/keepalive', ''],
  ['/v3/kv/lease/timetolive', { ID: '5' }],
  ['/v3/lease/leases', {}],
  ['/v3/lease/revoke', { ID: 5 }],
  ['/v3/watch', { create_request: { key: base64('foo'), start_revision: 1, prev_kv: true } }, 2],
  ['/v3/watch', { create_request: { key: base64('foo'), range_end: base64('fon') } }, 1],
  [
    '/v3/kv/txn',
    {
      compare: [KEY_IS_ABSENT],
      success: [{ request_put: { key: base64('q'), lease: LEASE_ID } }, { requestRange: { key: base64('q') } }],
    },
  ],
  [
    '/v3/kv/txn',
    { compare: [KEY_IS_ABSENT], failure: [{ request_delete_range: { key: base64('q'), prev_kv: true } }] },
  ],
  ['/v3/kv/deleterange', { key: base64('foo'), prev_kv: true }],
  ['/v3/kv/compaction', { revision: 99 }],
  ['/v3/kv/compaction', { revision: 2 }],
  ['/v3/cluster/member/remove', { ID: 1 }],
  ['/v3/maintenance/defragment', {}],
  ['/v3/maintenance/transfer-leadership', { targetID: 1 }],
  ['/v3/lock/lock', { name: base64('l'), lease: LEASE_ID }],
  ['/v3/lock/lock', { name: base64('l'), lease: 5 }],
  ['/v3/lock/unlock', { key: base64(`l/${LEASE_HEX}`) }],
  ['/v3/election/leader', { name: base64('e') }],
  ['/v3/election/campaign', { name: base64('e'), value: base64('v'), lease: LEASE_ID }],
  ['/v3/election/leader', { name: base64('e') }],
  ['/v3/election/observe', { name: base64('e') }, 1],
];

export async function recordGatewayTranscript(address: string): Promise<readonly string[]> {
  const transcript: string[] = [];
  for (const [path, request, lines] of REQUESTS) {
    const body = typeof request === 'string' ? request : JSON.stringify(request);
    const controller = new AbortController();
    const response = await fetch(`http://${address}${path}`, { method: 'POST', body, signal: controller.signal });
    transcript.push(`${path} ${response.status} ${stripClusterFields(await readLines(response, lines))}`);
    controller.abort();
  }
  return transcript;
}

async function readLines({ body }: Response, maxLines = Number.POSITIVE_INFINITY): Promise<string> {
  let text = '';
  for await (const chunk of body ?? []) {
    text += Buffer.from(chunk).toString();
    if (text.split('\n').length > maxLines) break;
  }
  return text;
}

/** Removes the fields that differ between clusters. */
function stripClusterFields(text: string): string {
  return text.replace(/"cluster_id":"\d+","member_id":"\d+"(,?)/g, '').replace(/,?"raft_term":"\d+"/g, '');
}

/** The responses of etcd 3.4.23. */
export const ETCD_GATEWAY_TRANSCRIPT: readonly string[] = [
  '/v3/kv/put 200 {"header":{"revision":"2"}}',
  '/v3/kv/put 200 {"header":{"revision":"3"},"prev_kv":{"key":"Zm9v","create_revision":"2","mod_revision":"2","version":"1","value":"YmFy"}}',
  '/v3/kv/range 200 {"header":{"revision":"3"},"kvs":[{"key":"Zm9v","create_revision":"2","mod_revision":"3","version":"2","value":"PCY+"}],"count":"1"}',
  '/v3beta/kv/range 200 {"header":{"revision":"3"},"count":"1"}',
  '/v3/kv/range 200 {"header":{"revision":"3"},"kvs":[{"key":"Zm9v","create_revision":"2","mod_revision":"3","version":"2","value":"PCY+"}],"count":"1"}',
  '/v3/kv/range 200 {"header":{"revision":"3"},"kvs":[{"key":"Zm9v","create_revision":"2","mod_revision":"3","version":"2","value":"PCY+"}],"count":"1"}',
  '/v3/kv/range 400 {"error":"etcdserver: mvcc: required revision is a future revision","message":"etcdserver: mvcc: required revision is a future revision","code":11}',
  '/v3/kv/range 400 {"error":"etcdserver: key is not provided","message":"etcdserver: key is not provided","code":3}',
  '/v3/kv/range 400 {"error":"etcdserver: key is not provided","message":"etcdserver: key is not provided","code":3}',
  '/v3/kv/nowhere 404 Not Found\n',
  '/v3/lease/grant 200 {"header":{"revision":"3"},"ID":"7587862072907233792","TTL":"100"}',
  '/v3/lease/grant 412 {"error":"etcdserver: lease already exists","message":"etcdserver: lease already exists","code":9}',
  '/v3/lease/keepalive 200 {"result":{"header":{"revision":"3"},"ID":"7587862072907233792","TTL":"100"}}\n{"result":{"header":{"revision":"3"},"ID":"5"}}\n',
  '/v3/lease/keepalive 200 ',
  '/v3/kv/lease/timetolive 200 {"header":{"revision":"3"},"ID":"5","TTL":"-1"}',
  '/v3/lease/leases 200 {"header":{"revision":"3"},"leases":[{"ID":"7587862072907233792"}]}',
  '/v3/lease/revoke 404 {"error":"etcdserver: requested lease not found","message":"etcdserver: requested lease not found","code":5}',
  '/v3/watch 200 {"result":{"header":{"revision":"3"},"created":true}}\n{"result":{"header":{"revision":"3"},"events":[{"kv":{"key":"Zm9v","create_revision":"2","mod_revision":"2","version":"1","value":"YmFy"}},{"kv":{"key":"Zm9v","create_revision":"2","mod_revision":"3","version":"2","value":"PCY+"},"prev_kv":{"key":"Zm9v","create_revision":"2","mod_revision":"2","version":"1","value":"YmFy"}}]}}\n',
  '/v3/watch 200 {"result":{"header":{"revision":"3"},"watch_id":"-1","created":true,"canceled":true,"cancel_reason":"mvcc: watcher range is empty"}}\n',
  '/v3/kv/txn 200 {"header":{"revision":"4"},"succeeded":true,"responses":[{"response_put":{"header":{"revision":"4"}}},{"response_range":{"header":{"revision":"4"},"kvs":[{"key":"cQ==","create_revision":"4","mod_revision":"4","version":"1","lease":"7587862072907233792"}],"count":"1"}}]}',
  '/v3/kv/txn 200 {"header":{"revision":"5"},"responses":[{"response_delete_range":{"header":{"revision":"5"},"deleted":"1","prev_kvs":[{"key":"cQ==","create_revision":"4","mod_revision":"4","version":"1","lease":"7587862072907233792"}]}}]}',
  '/v3/kv/deleterange 200 {"header":{"revision":"6"},"deleted":"1","prev_kvs":[{"key":"Zm9v","create_revision":"2","mod_revision":"3","version":"2","value":"PCY+"}]}',
  '/v3/kv/compaction 400 {"error":"etcdserver: mvcc: required revision is a future revision","message":"etcdserver: mvcc: required revision is a future revision","code":11}',
  '/v3/kv/compaction 200 {"header":{"revision":"6"}}',
  '/v3/cluster/member/remove 404 {"error":"etcdserver: member not found","message":"etcdserver: member not found","code":5}',
  '/v3/maintenance/defragment 200 {}',
  '/v3/maintenance/transfer-leadership 412 {"error":"etcdserver: bad leader transferee","message":"etcdserver: bad leader transferee","code":9}',
  '/v3/lock/lock 200 {"header":{"revision":"7"},"key":"bC82OTRkODA1YTY0NGI3YTAw"}',
  '/v3/lock/lock 500 {"error":"etcdserver: requested lease not found","message":"etcdserver: requested lease not found","code":2}',
  '/v3/lock/unlock 200 {"header":{"revision":"8"}}',
  '/v3/election/leader 500 {"error":"election: no leader","message":"election: no leader","code":2}',
  '/v3/election/campaign 200 {"header":{"revision":"9"},"leader":{"name":"ZQ==","key":"ZS82OTRkODA1YTY0NGI3YTAw","rev":"9","lease":"7587862072907233792"}}',
  '/v3/election/leader 200 {"header":{"revision":"9"},"kv":{"key":"ZS82OTRkODA1YTY0NGI3YTAw","create_revision":"9","mod_revision":"9","version":"1","value":"dg==","lease":"7587862072907233792"}}',
  '/v3/election/observe 200 {"result":{"header":{"revision":"9"},"kv":{"key":"ZS82OTRkODA1YTY0NGI3YTAw","create_revision":"9","mod_revision":"9","version":"1","value":"dg==","lease":"7587862072907233792"}}}\n',
];
