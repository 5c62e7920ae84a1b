// The bytes of commands, records and the handshake never change, because logs and databases contain them, and nodes of different releases
// must agree on them. The order of the fields in the source is their order in the bytes.
import { ANY_UPLOAD } from '../../../src/contract/grant.ts'
import { ByteWriter } from '../../../src/base/byte-codec.ts'
import { PERMISSIONS, SPACES } from '../../../src/contract/grant.ts'
import { membership } from '../../../src/replication/transport/codec-raft.ts'
import { encodeHello } from '../../../src/replication/transport/handshake.ts'
import { encodeInstalled } from '../../../src/state/meta-records.ts'
import { encodeCommand } from '../../../src/state/commands/command-codec.ts'
import type { DescribedCommand } from '../../../src/state/commands/command-kinds.ts'
import type { Command, CommandOf } from '../../../src/state/commands/commands.ts'
import { tenantPayload } from '../../../src/state/tables/tenant-table.ts'
import type { StoreEntry } from '../../../src/storage/ordered-store.ts'
import { PREFIXES, metaKey } from '../../../src/storage/keyspace.ts'
import { decodeRecord } from '../../../src/storage/record.ts'
import { StateDriver, UNLIMITED, acquire, contentOf, createTenant, once, publish, set } from './state-fixtures.ts'

type Example<Type extends Command['type']> = Omit<CommandOf<Type>, 'type' | 'timeMs'>

const tenantId = 1
const [key, keyUuid, name, scopeUuid] = [Buffer.from('key'), 'uuid', 'name', 'scope']
const tokenDigest = Buffer.from('digest')
const sha256 = Buffer.alloc(32, 5)
const content = { contentId: Buffer.alloc(16, 4), sizeBytes: 6, sha256, contentType: 'type' }
const grant = {
  rules: [
    {
      permissions: ['read'],
      spaces: ['value'],
      keyPrefixes: ['a'],
      topics: null,
      ...ANY_UPLOAD,
    },
  ],
  requestsPerSecond: 7,
} as const
const commit = { space: 'cache', tenantId, id: 2 } as const
const record = { space: 'cache', evict: true, expiresAtMs: 8, key, value: Buffer.from('value') } as const

/** All fields have different values, so that the test notices if two of them trade places. */
const EXAMPLES: { readonly [Type in DescribedCommand['type']]: readonly [command: Example<Type>, body: string] } = {
  'kv.delete-range': [{ space: 'cache', tenantId, prefix: key, countMax: 2 }, '010000000100036b657900000002'],
  'entity.create': [
    { keyUuid, scopeUuid, name, tokenDigest, limits: { ...UNLIMITED, diskBytes: 2 } },
    '000475756964000573636f706500046e616d6500066469676573743f3e0000000000000002',
  ],
  'entity.declare': [
    {
      name,
      id: 'id',
      limits: { subscribers: 3 },
      chosen: { type: 'set', keyUuid: 'new', digest: key, isGuessable: true },
      keyUuid,
      scopeUuid,
      tokenDigest,
      defaultLimits: { ...UNLIMITED, diskBytes: 2 },
    },
    '00046e616d650100026964080000000000000000030200036e657700036b657901000475756964000573636f706500066469676573743f3e0000000000000002',
  ],
  'entity.declare-settings': [
    {
      name,
      id: null,
      limits: {},
      chosen: { type: 'keep' },
      keyUuid,
      scopeUuid,
      tokenDigest,
      defaultLimits: UNLIMITED,
      cacheBits: 5,
    },
    '00046e616d6500000000000475756964000573636f706500066469676573743f3f0005',
  ],
  'entity.declare-all': [
    {
      name,
      id: null,
      limits: {},
      chosen: { type: 'keep' },
      keyUuid,
      scopeUuid,
      tokenDigest,
      defaultLimits: UNLIMITED,
      cacheBits: 5,
      isProtected: true,
      overlapMs: 9,
    },
    '00046e616d6500000000000475756964000573636f706500066469676573743f3f0100050101000000000009',
  ],
  'settings.change': [{ tenantId, isProtected: null, notifyBits: 0xffff_fffe }, '000000010001fffffffe'],
  'field-ttls.allow': [{}, ''],
  'settings.tokens': [{ tenantId, hasStrictTokens: true }, '0000000101'],
  'string-pieces.allow': [{}, ''],
  'settings.set': [{ tenantId, cacheBits: 5 }, '000000010005'],
  'entity.delete': [{ keyUuid }, '000475756964'],
  'entity.purge': [{ tenantId, countMax: 2 }, '0000000100000002'],
  'limits.set': [
    { tenantId, limits: { memoryBytes: 2, subscribers: null, eventsPerDay: 3 } },
    '000000010e0800000000000000020000000000000003',
  ],
  'event.sweep': [{ tenantId, retainMs: 2, countMax: 3 }, '0000000100000000000200000003'],
  'expiry.sweep': [{ tenantId, countMax: 2 }, '0000000100000002'],
  'key.create': [
    { tenantId, keyUuid, tokenDigest, name, ttlMs: 2, grant },
    '00000001000475756964000664696765737400046e616d65000000000002c10001000161ffff00000007',
  ],
  'key.delete': [{ tenantId, keyUuid }, '00000001000475756964'],
  'key.rotate': [
    { tenantId, keyUuid, newKeyUuid: 'new', tokenDigest, overlapMs: 2 },
    '0000000100047575696400036e65770006646967657374000000000002',
  ],
  'keys.used': [{ keyUuids: [keyUuid, 'other'] }, '0000000200047575696400056f74686572'],
  'key-secret.set': [{ replaces: key, sealed: tokenDigest }, '00036b65790006646967657374'],
  'session.end': [{ tenantId, sessionId: Buffer.alloc(16, 2) }, '0000000102020202020202020202020202020202'],
  'cache.trim': [{ tenantId, sizeBytes: 2 }, '00000001000000000002'],
  'hold.begin': [{ id: key, hold: tokenDigest }, '00036b657900000006646967657374'],
  'hold.end': [{ id: key, ending: tokenDigest }, '00036b657900000006646967657374'],
  'commit.lock': [{ ...commit, name, isMixed: true }, '010000000100000000000200046e616d6501'],
  'commit.stage': [
    { ...commit, number: 3, isFree: true, content: key },
    '01000000010000000000020000000301000000036b6579',
  ],
  'commit.check': [
    {
      ...commit,
      partCount: 3,
      eventCount: 4,
      addedBytes: 5,
      keptBytes: 6,
      isFree: true,
      isSplit: false,
      evict: false,
      receipt: { key, sequence: 7, value: tokenDigest },
    },
    '010000000100000000000200000003000000040000000000050000000000060100000100036b657900000000000700000006646967657374',
  ],
  'commit.end': [{ ...commit, isDecided: true }, '010000000100000000000201'],
  'commit.step': [commit, '0100000001000000000002'],
  'commit.clear': [commit, '0100000001000000000002'],
  'subscription.acquire': [{ tenantId, memberId: 'node' }, '0000000100046e6f6465'],
  'subscription.release': [
    { tenantId, memberId: 'node', count: 2, epoch: 3 },
    '0000000100046e6f646500000002000000000003',
  ],
  'subscription.report': [{ memberId: 'node', counts: [[tenantId, 2]] }, '00046e6f6465000000010000000100000002'],
  'subscription.shake': [{ tenantId }, '00000001'],
  'blob.put': [
    { tenantId, key, expected: 'blob', deadlineMs: 3, ...content },
    '0000000100036b657902000000000003040404040404040404040404040404040000000000060505050505050505050505050505050505050505050505050505050505050505000474797065',
  ],
  'blob.put-headers': [
    { tenantId, key, expected: 'blob', deadlineMs: 3, ...content, headers: '{}' },
    '0000000100036b65790200000000000304040404040404040404040404040404000000000006050505050505050505050505050505050505050505050505050505050505050500047479706500027b7d',
  ],
  'blob.move': [{ tenantId, key, contentId: null, target: key, expected: 'blob' }, '0000000100036b65790000036b657902'],
  'blob.delete': [
    { tenantId, key, expected: sha256 },
    '0000000100036b6579030505050505050505050505050505050505050505050505050505050505050505',
  ],
  'restore.begin': [
    { keyUuid, scopeUuid, name, tokenDigest },
    '000475756964000573636f706500046e616d650006646967657374',
  ],
  'restore.write': [{ tenantId, records: [record] }, '00000001000000010200000000000800036b65790000000576616c7565'],
  'restore.end': [{ tenantId, ending: { type: 'replace', replacedId: 2 } }, '000000010200000002'],
  'audit.note': [{ tenantId, note: key }, '0000000100036b6579'],
  'audit.sweep': [{ beforeMs: 2, countMax: 3 }, '00000000000200000003'],
}

test.each(Object.entries(EXAMPLES))('the command %s', (type, [example, body]) => {
  expect(encodeCommand({ type, timeMs: 0, ...example } as Command).toString('hex', 8)).toBe(body)
})

test('names that are stored as their position', () => {
  expect([PERMISSIONS, SPACES]).toEqual([
    ['read', 'write', 'publish', 'subscribe', 'manage', 'append'],
    ['value', 'cache', 'blob'],
  ])
  const strings = {
    name: '',
    keyUuid: '',
    scopeUuid: '',
    otherKeyUuids: [],
    cacheBits: 2,
    isProtected: false,
    notifyBits: 0,
    hasStrictTokens: false,
  }
  const [active, deleting, restoring] = (['active', 'deleting', 'restoring'] as const).map((status) =>
    tenantPayload.encode({ ...strings, status, createdAtMs: 0, limits: UNLIMITED, ownerId: undefined }),
  )
  const at = active?.findIndex((byte, index) => byte !== deleting?.[index]) ?? -1
  expect([active?.[at], deleting?.[at], restoring?.[at]]).toEqual([0, 1, 2])
})

test('each ending of a restore', () => {
  const endings = [
    { type: 'discard' },
    { type: 'create', limits: UNLIMITED },
    { type: 'replace', replacedId: 2 },
  ] as const
  const bytes = endings.map((ending) => encodeCommand({ type: 'restore.end', timeMs: 0, tenantId, ending }))
  expect(bytes.map((one) => one.toString('hex', 12))).toEqual(['00', '013f3f', '0200000002'])
})

test('members with each standing, in the installed snapshot and in messages', () => {
  const members = [
    { id: 'a', role: 'voter', raftAddress: 'x' },
    { id: 'b', role: 'learner', raftAddress: 'y' },
    { id: 'c', role: 'learner', raftAddress: 'z', demoted: true },
  ] as const
  const installed = encodeInstalled({ index: 2, term: 3, membership: { members } })
  const writer = new ByteWriter(0)
  membership.write(writer, { members })
  expect([
    decodeRecord(metaKey('installed'), installed).payload.toString('hex'),
    writer.finish().toString('hex'),
  ]).toEqual([
    '01000000000002000000000003000300016100000178000162010001790001630200017a',
    '0301610101780162000179016302017a',
  ])
})

test('the handshake', () => {
  const hello = encodeHello({
    version: 1,
    versionMin: 2,
    instanceId: 'instance',
    dialNumber: 3,
    clusterId: 'cluster',
    nodeId: 'node',
    memberId: 'member',
    raftAddress: 'address',
    commandVersion: 4,
    runs: { ids: ['run'], number: 5, logEnd: { term: 6, index: 7, lastTerm: 8 } },
  })
  expect(hello.toString('hex')).toBe(
    '010208696e7374616e6365030107636c7573746572046e6f6465066d656d62657207616464726573730401010372756e05060708',
  )
})

/** By the first byte of their keys. */
const RECORDS: Readonly<Record<number, string>> = {
  0x02: 'entity',
  0x03: 'API key',
  0x04: 'usage',
  0x05: 'event window',
  0x06: 'subscribers',
  0x09: 'summary of results',
  0x0a: 'ended sessions',
  0x11: 'cache entry',
  0x14: 'blob',
  0x20: 'event',
  0x21: 'result',
  0x22: 'audit log entry',
}

test('records', async () => {
  const driver = await StateDriver.open()
  const timeMs = 3_700_000
  await driver.applyAll(
    createTenant('uuid', { diskBytes: 5_000_000 }),
    { type: 'key.create', timeMs: 1000, tenantId, keyUuid: 'other', tokenDigest, name, ttlMs: 4_000_000, grant: null },
    { type: 'keys.used', timeMs, keyUuids: ['other'] },
    { type: 'blob.put', timeMs, tenantId, key, expected: 'nothing', deadlineMs: timeMs, ...content },
    { type: 'session.end', timeMs, tenantId, sessionId: Buffer.alloc(16, 2) },
    acquire('node', tenantId),
    publish('topic', 'data', { tenantId }),
    once(set('cached', 'value', { space: 'cache', tenantId, evict: true }), { createdAtMs: timeMs }),
    { type: 'audit.note', timeMs, tenantId, note: key },
  )
  const isRecord = ({ key: [prefix], value }: StoreEntry): boolean => prefix !== PREFIXES.meta && value.length > 0
  const records = (await contentOf(driver.stores.current())).filter(isRecord)
  const payloads = records.map((one) => [
    RECORDS[one.key[0] ?? 0],
    decodeRecord(one.key, one.value).payload.toString('hex'),
  ])
  expect(payloads).toEqual([
    [
      'entity',
      '01000c6e616d652d6f662d75756964000475756964000d73636f70652d6f662d75756964000000000003e83f3e00000000004c4b40000100056f74686572',
    ],
    ['API key', '010000000101000664696765737400046e616d65000000000003e800000036ee800000003d0ce80000003d0900'],
    ['API key', '010000000100000e6469676573742d6f662d757569640000000000000003e8000000000000000000000000000000000000'],
    ['usage', '0100000000000600000000000b000000000103000000000001000000000000'],
    [
      'event window',
      '0100000038752000000000000100000000000000000000000100000000009a00000038752000000000000000000000000000000001',
    ],
    ['subscribers', '01000000000000000100046e6f646500000001'],
    ['summary of results', '01000000000099000000000000'],
    ['ended sessions', '01000102020202020202020202020202020202'],
    ['cache entry', '76616c7565'],
    [
      'blob',
      '01000000387520040404040404040404040404040404040000000000060505050505050505050505050505050505050505050505050505050505050505000474797065',
    ],
    ['event', '0100000000000000010000003875200005746f70696364617461'],
    ['result', '01666666666666666666666666666666660100000000000008'],
    ['audit log entry', '010000003875200000000000006b6579'],
  ])
})
