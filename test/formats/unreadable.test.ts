// A node does not start with data from a newer release, and does not change it either.
import { execFileSync } from 'node:child_process'
import { readFile, readdir } from 'node:fs/promises'
import path from 'node:path'
import { must } from '../../src/base/assert.ts'
import { APPLIED_KEY } from '../../src/state/meta-records.ts'
import { ReplaceableLevelStore } from '../../src/storage/leveldb/replaceable-level-store.ts'
import { decodeRecord, encodeRecord } from '../../src/storage/record.ts'
import { ProcessCluster } from '../support/nodes/process-cluster.ts'

const SAMPLE = path.join(import.meta.dirname, 'b11ac11e/one-node/stopped.tar.gz')

test('the error names the data, its format and what to do, and the log stays as it is', async () => {
  const cluster = await ProcessCluster.create({ nodeCount: 1 })
  try {
    const home = path.join(cluster.layout.home, 'data')
    execFileSync('mkdir', [home])
    execFileSync('tar', ['-xzf', SAMPLE, '-C', home])
    const stores = await ReplaceableLevelStore.open(cluster.dataOf('node0', 'state'))
    const { payload, revision } = decodeRecord(APPLIED_KEY, must(stores.current().get(APPLIED_KEY), 'it is stored'))
    const newer = encodeRecord(APPLIED_KEY, revision, 0, Buffer.concat([Buffer.of(99), payload.subarray(1)]))
    await stores.current().batch([{ type: 'put', key: APPLIED_KEY, value: newer }], { sync: true })
    await stores.close()
    const log = cluster.dataOf('node0', 'log')
    const files = async (): Promise<Buffer[]> =>
      Promise.all((await readdir(log)).map((name) => readFile(path.join(log, name))))
    const before = await files()
    const { code, stderr } = await cluster.insid('--as', 'node0')
    expect(code).toBe(1)
    expect(stderr).toContain("the directory 'state' was written by a different release: it has format version 99")
    expect(stderr).toContain('Start the node with the release that it ran before, or with a newer one')
    expect(stderr).toContain(`The data directory is ${cluster.dataOf('node0')}`)
    expect((await files()).every((bytes, at) => bytes.equals(before[at] ?? Buffer.alloc(0)))).toBe(true)
  } finally {
    await cluster.destroy()
  }
})
