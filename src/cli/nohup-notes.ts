// Notes which processes a command starts with nohup. Its only trace is that SIGHUP is ignored, and programs such as Node.js undo that. So
// the command finds a script first, which writes down its process ID and then becomes the real nohup.
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { shellQuoted } from '../base/shell-quoted.ts'

/** Undefined without nohup or a temporary directory. */
export function noteNohups(searchPath = '') {
  const real = searchPath
    .split(path.delimiter)
    .map((one) => path.resolve(one, 'nohup'))
    .find((one) => existsSync(one))
  if (real === undefined || process.platform !== 'linux') return undefined
  try {
    const directory = mkdtempSync(path.join(tmpdir(), 'insic-lock-'))
    const list = path.join(directory, '.pids')
    const script = `#!/bin/sh\necho $$ >>${shellQuoted(list)}\nexec ${shellQuoted(real)} "$@"\n`
    writeFileSync(path.join(directory, 'nohup'), script, { mode: 0o700 })
    return {
      env: { PATH: directory + path.delimiter + searchPath },
      pids: (): number[] => (existsSync(list) ? readFileSync(list, 'latin1').split('\n').map(Number) : []),
      remove: (): void => rmSync(directory, { recursive: true, force: true }),
    }
  } catch {
    return undefined
  }
}
