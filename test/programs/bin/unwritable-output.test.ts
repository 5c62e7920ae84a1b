// A server continues if its output cannot be written, for example because the disk is full or the terminal was closed.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { open } from 'node:fs/promises'
import path from 'node:path'

const SOURCE = path.resolve(import.meta.dirname, '../../../src')
const EXIT_CODE = 7

test.each([
  [
    'the log',
    `const { createLog } = await import('./logging/pino-log.ts')
     const log = await createLog({ level: 'info', format: 'json', color: false, secrets: [] })
     for (let line = 0; line < 3; line++) log.info({ line }, 'a line')`,
  ],
  [
    'the output of its nodes',
    `const { stdoutLines } = await import('./logging/line-output.ts')
     const { relayLines } = await import('./bin/insid/run-every-node.ts')
     const { Readable } = await import('node:stream')
     await relayLines(Readable.from('a line\\n'.repeat(3)), stdoutLines, 'node1 | ', () => true)`,
  ],
])('%s', async (_name, code) => {
  const full = await open('/dev/full', 'w')
  const words = ['--input-type=module', '--eval', `${code}\nprocess.exitCode = ${EXIT_CODE}`]
  const child = spawn(process.execPath, words, { cwd: SOURCE, stdio: ['ignore', full.fd, full.fd] })
  expect(await once(child, 'close')).toEqual([EXIT_CODE, null])
  await full.close()
})
