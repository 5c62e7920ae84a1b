// The reconciler reloads the certificates and the secret that are mounted into its pod.
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import os from 'node:os'
import path from 'node:path'
import { CHECK_INTERVAL_MS, MountedFile } from '../../../../src/bin/reconciler/credentials.ts'
import { eventually } from '../../../support/eventually.ts'
import { VirtualClock } from '../../../support/virtual-clock.ts'

let directory = ''
let file = ''
let changes: string[] = []

beforeEach(async () => {
  directory = await mkdtemp(path.join(os.tmpdir(), 'insi-mounted-'))
  file = path.join(directory, 'tls.crt')
  changes = []
  await writeFile(file, 'first')
})
afterEach(() => rm(directory, { recursive: true }))

test('a changed file is read within one interval, and the previous content is kept', async () => {
  const clock = new VirtualClock()
  const mounted = await MountedFile.open(file, clock, (content) => changes.push(content))
  expect(mounted.contents).toEqual(['first'])
  for (const next of ['second', 'third']) {
    await writeFile(file, next)
    clock.advance(CHECK_INTERVAL_MS)
    await eventually(`${next} is read`, () => (mounted.contents[0] === next ? true : undefined))
  }
  expect(mounted.contents).toEqual(['third', 'second'])
  expect(changes).toEqual(['second', 'third'])
})

test('nothing happens if the file is unchanged, empty or missing', async () => {
  const mounted = await MountedFile.open(file, new VirtualClock(), (content) => changes.push(content))
  await mounted.check()
  await writeFile(file, '')
  await mounted.check()
  await rm(file)
  await mounted.check()
  expect([mounted.contents, changes]).toEqual([['first'], []])
})
