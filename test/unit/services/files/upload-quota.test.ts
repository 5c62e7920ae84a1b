// How much disk space an upload can use while it arrives.
import { ArrivingContent } from '../../../../src/services/files/upload-quota.ts'
import type { UploadQuotaDeps } from '../../../../src/services/files/upload-quota.ts'
import { encodeCommand } from '../../../../src/state/commands/command-codec.ts'
import { ROOT_TENANT_ID } from '../../../../src/state/commands/commands.ts'
import { ROOT_CALLER } from '../../../support/nodes/root-caller.ts'
import { serviceNode } from '../../../support/nodes/service-node.ts'
import { setLimits } from '../../state/state-fixtures.ts'

const TENANT = 1
const LIMIT_BYTES = 100

interface Quota {
  /** Starts counting an upload. */
  begin(): ArrivingContent
}

function quotaWith(facts: { readonly hasExpired?: boolean; diskRoom?: 'ample' | 'short' }): Quota {
  const deps = {
    arriving: new Set(),
    clock: { nowMs: () => 0 },
    reader: {
      tenant: () => ({ limits: { diskBytes: LIMIT_BYTES } }),
      usage: () => ({ diskBytes: 60 }),
      blob: (_tenantId: number, { length }: Buffer) => (length === 0 ? undefined : { sizeBytes: 30 }),
      expiredTenants: () => (facts.hasExpired === true ? [TENANT] : []),
    },
    replicator: { status: () => ({ areDisksFull: false, diskRoom: facts.diskRoom ?? 'ample' }) },
  } as unknown as UploadQuotaDeps
  return { begin: () => new ArrivingContent(deps, TENANT) }
}

test('expired data makes room for an upload, but not for more than the limit', () => {
  expect(() => quotaWith({}).begin().reach(LIMIT_BYTES)).toThrow('Disk usage limit exceeded')
  const quota = quotaWith({ hasExpired: true })
  const upload = quota.begin()
  upload.reach(LIMIT_BYTES)
  expect(() => upload.reach(LIMIT_BYTES + 1)).toThrow('Disk usage limit exceeded')
  expect(() => quota.begin().reach(1)).toThrow('Disk usage limit exceeded')
})

test('an upload of known size ends when the disk is almost full', () => {
  const facts: Parameters<typeof quotaWith>[0] = {}
  const upload = quotaWith(facts).begin()
  upload.reach(40)
  upload.reach(10)
  facts.diskRoom = 'short'
  expect(() => upload.reach(20)).toThrow(expect.objectContaining({ code: 'DISK_FULL' }))
})

test('a client that announces a large file without sending it does not use up the quota', () => {
  const quota = quotaWith({})
  quota.begin().expect(40)
  expect(() => quota.begin().expect(41)).toThrow('Disk usage limit exceeded')
  quota.begin().reach(40)
  expect(() => quota.begin().expect(1)).toThrow('Disk usage limit exceeded')
})

test('each key makes room for the content that replaces its blob, but only once and not for other keys', () => {
  const quota = quotaWith({})
  const uploadTo = (key: string, sizeBytes: number): void => {
    const upload = quota.begin()
    upload.setKey(Buffer.from(key))
    upload.reach(sizeBytes)
  }
  uploadTo('a', 30)
  uploadTo('b', 30)
  expect(() => uploadTo('c', 71)).toThrow('Disk usage limit exceeded')
  uploadTo('a', 40)
  expect(() => uploadTo('a', 1)).toThrow('Disk usage limit exceeded')
  uploadTo('c', 30)
  expect(() => quota.begin().reach(1)).toThrow('Disk usage limit exceeded')
})

test('tiny chunks do not make the node read the blobs that are being replaced again and again', async () => {
  const { replicator, services, state } = await serviceNode()
  await replicator.propose(encodeCommand(setLimits(ROOT_TENANT_ID, { diskBytes: LIMIT_BYTES })))
  const target = { key: Buffer.from('a'), contentType: '', expected: 'anything' } as const
  const upload = (sizeBytes: number): Promise<number> =>
    services.blobs.upload(ROOT_CALLER, async (file) => {
      await file.check(target)
      await file.receive(singleBytes(sizeBytes))
      return file.commit(target)
    })
  await upload(LIMIT_BYTES)
  const { reader } = state
  const read = reader.blob.bind(reader)
  let readCount = 0
  reader.blob = (...blob) => {
    readCount += 1
    return read(...blob)
  }
  await upload(LIMIT_BYTES)
  expect(readCount).toBeLessThan(10)
  await expect(upload(LIMIT_BYTES + 1)).rejects.toMatchObject({ code: 'DISK_LIMIT_EXCEEDED' })
})

async function* singleBytes(count: number): AsyncGenerator<Buffer> {
  for (let at = 0; at < count; at += 1) yield Buffer.alloc(1)
}
