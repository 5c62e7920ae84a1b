// What the methods for values, the cache and transactions send and return.
import { API, written } from './client-call.ts'
import type { ClientCall } from './client-call.ts'
import { json } from './scripted-server.ts'

export const DATA_CALLS: readonly ClientCall[] = [
  {
    name: 'a local get',
    call: (client) => client.values.get('k', { consistency: 'local' }),
    answer: json({ data: 'v' }),
    sent: { method: 'GET', path: `${API}/get`, query: { key: 'k', consistency: 'local' } },
    result: 'v',
  },
  {
    name: 'deletion of a blob',
    call: (client) => client.blobs.delete('k'),
    answer: { status: 202, text: '', headers: { 'x-insi-revision': '12' } },
    sent: { method: 'POST', path: `${API}/blob/delete`, body: { key: 'k' } },
    result: 12,
  },
  {
    name: 'deletion of blobs by prefix',
    call: (client) => client.blobs.deleteRange('k'),
    answer: { ...json({ removed: 2, done: true }), headers: { 'x-insi-revision': '12' } },
    sent: { method: 'POST', path: `${API}/blob/delete/range`, body: { prefix: 'k' } },
    result: { removed: 2, done: true, revision: 12 },
  },
  {
    name: 'keys of blobs',
    call: (client) => client.blobs.keys('a', { limit: 2 }),
    answer: json({ data: ['ab'] }),
    sent: { method: 'GET', path: `${API}/blob/iterate/prefix`, query: { prefix: 'a', limit: '2' } },
    result: ['ab'],
  },
  {
    name: 'entries of blobs',
    call: (client) => client.blobs.entries('a', { after: 'ab' }),
    answer: json({ blobs: [], next: null }),
    sent: { method: 'GET', path: `${API}/blob/iterate/entries`, query: { prefix: 'a', after: 'ab' } },
    result: { blobs: [], next: null },
  },
  {
    name: 'groups of blobs',
    call: async (client) => (await client.blobs.groups('a').next()).value,
    answer: json({ groups: [{ group: 'a/', keys: 1, bytes: 2 }], next: null }),
    sent: { method: 'GET', path: `${API}/blob/iterate/groups`, query: { prefix: 'a' } },
    result: [{ group: 'a/', keys: 1, bytes: 2 }],
  },
  {
    name: 'set with a time to live',
    call: (client) => client.values.set('k', 'v', { ttlMs: 500 }),
    answer: written(),
    sent: { method: 'POST', path: `${API}/set`, body: { key: 'k', value: 'v', ttl_ms: 500 } },
    result: 12,
  },
  ...(['values', 'cache'] as const).flatMap((noun): ClientCall[] => {
    const path = noun === 'values' ? API : `${API}/cache`
    const entry = { key: 'k', value: 'v', revision: 12 }
    return [
      {
        name: `${noun} expire`,
        call: (client) => client[noun].expire('k', null),
        answer: written(),
        sent: { method: 'POST', path: `${path}/expire`, body: { key: 'k', ttl_ms: null } },
        result: 12,
      },
      {
        name: `${noun} getdel`,
        call: (client) => client[noun].getdel('k'),
        answer: json({ data: 'v' }),
        sent: { method: 'POST', path: `${path}/getdel`, body: { key: 'k' } },
        result: 'v',
      },
      {
        name: `${noun} delete range`,
        call: (client) => client[noun].deleteRange('k'),
        answer: { ...written(), text: '{"removed":3,"done":true}' },
        sent: { method: 'POST', path: `${path}/delete/range`, body: { prefix: 'k' } },
        result: { removed: 3, done: true, revision: 12 },
      },
      {
        name: `${noun} delete everything`,
        call: (client) => client[noun].deleteRange('*', { all: true }),
        answer: { ...written(), text: '{"removed":3,"done":true}' },
        sent: { method: 'POST', path: `${path}/delete/range`, body: { prefix: '*', all: true } },
        result: { removed: 3, done: true, revision: 12 },
      },
      {
        name: `${noun} count`,
        call: (client) => client[noun].count('k'),
        answer: json({ count: 7 }),
        sent: { method: 'GET', path: `${path}/count`, query: { prefix: 'k' } },
        result: 7,
      },
      {
        name: `${noun} databases`,
        call: (client) => client[noun].databases('k'),
        answer: json({ databases: [0, 2] }),
        sent: { method: 'GET', path: `${path}/databases`, query: { prefix: 'k' } },
        result: [0, 2],
      },
      {
        name: `${noun} groups`,
        call: async (client) => (await client[noun].groups('k').next()).value,
        answer: json({ groups: [{ group: 'k:', keys: 2, bytes: 9 }], next: null }),
        sent: { method: 'GET', path: `${path}/iterate/groups`, query: { prefix: 'k' } },
        result: [{ group: 'k:', keys: 2, bytes: 9 }],
      },
      {
        name: `${noun} entries`,
        call: (client) => client[noun].entries('k', { after: 'j', limit: 1 }),
        answer: json({ entries: [{ ...entry, expires_at: null }], next: 'k', as_of: 34 }),
        sent: { method: 'GET', path: `${path}/iterate/entries`, query: { prefix: 'k', after: 'j', limit: '1' } },
        result: { entries: [{ ...entry, expiresAt: null }], next: 'k', asOf: 34 },
      },
    ]
  }),
  {
    name: 'batch',
    call: (client) =>
      client.transactions.batch([
        { op: 'set', key: 'k', value: 'v', ttlMs: 5 },
        { op: 'publish', topic: 't', data: { itsOwn: 1 } },
      ]),
    answer: json({ results: [{ ok: true, revision: 12 }] }),
    sent: {
      method: 'POST',
      path: `${API}/batch`,
      body: {
        operations: [
          { op: 'set', key: 'k', value: 'v', ttl_ms: 5 },
          { op: 'publish', topic: 't', data: { itsOwn: 1 } },
        ],
      },
    },
    result: [{ ok: true, revision: 12 }],
  },
  {
    name: 'txn',
    call: (client) =>
      client.transactions.txn({ compare: [{ op: 'missing', key: 'k' }], then: [{ op: 'delete', key: 'j' }] }),
    answer: json({ succeeded: true, revision: 12, results: [{ ok: true, revision: 12 }] }),
    sent: {
      method: 'POST',
      path: `${API}/txn`,
      body: { compare: [{ op: 'missing', key: 'k' }], then: [{ op: 'delete', key: 'j' }] },
    },
    result: { succeeded: true, revision: 12, results: [{ ok: true, revision: 12 }] },
  },
  {
    name: 'iterate without a match',
    call: (client) => client.values.iterate('u:'),
    answer: json({ data: null }),
    sent: { method: 'GET', path: `${API}/iterate/prefix`, query: { prefix: 'u:', limit: '10000' } },
    result: [],
  },
  {
    name: 'cache iterate without a match',
    call: (client) => client.cache.iterate('s:'),
    answer: json(null),
    sent: { method: 'GET', path: `${API}/cache/iterate/prefix`, query: { prefix: 's:', limit: '10000' } },
    result: [],
  },
]
