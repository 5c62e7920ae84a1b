// Marks the processes that a command starts with nohup. Its only trace is that SIGHUP is ignored, and programs such as Node.js undo that.
// So the command finds a script first, which sets a variable and then becomes the real nohup.
import { hash } from 'node:crypto'
import { existsSync, mkdirSync, renameSync, statSync, writeFileSync } from 'node:fs'
import { homedir } from 'node:os'
import path from 'node:path'
import { shellQuoted } from '../base/shell-quoted.ts'

export const NOHUP_MARK = '_INSIC_NOHUP'
const OWNER_ONLY = 0o700

/** The environment for the command. The script is never removed, because services keep it in their PATH. */
export function markingNohup({ [NOHUP_MARK]: _inherited, ...env }: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const searched = env['PATH']?.split(path.delimiter) ?? []
  const real = searched.map((one) => path.resolve(one, 'nohup')).find((one) => existsSync(one))
  if (real === undefined || process.platform !== 'linux') return env
  // Other shells drop variables with unusual names, such as exported functions.
  const shell = existsSync('/bin/bash') ? '/bin/bash -p' : '/bin/sh'
  const script = `#!${shell}\nexport ${NOHUP_MARK}=1\nexec ${shellQuoted(real)} "$@"\n`
  try {
    // Not in a shared directory, where another user could create it again after a cleanup.
    const cache = env['XDG_CACHE_HOME'] || path.join(homedir(), '.cache')
    const directory = path.resolve(cache, 'insi', `nohup-${hash('sha256', script).slice(0, 8)}`)
    // With sudo, the home can belong to another user.
    if (statSync(existsSync(cache) ? cache : path.dirname(cache)).uid !== process.geteuid?.()) return env
    mkdirSync(directory, { recursive: true, mode: OWNER_ONLY })
    const draft = path.join(directory, `.${process.pid}`)
    writeFileSync(draft, script, { mode: OWNER_ONLY })
    renameSync(draft, path.join(directory, 'nohup'))
    return { ...env, PATH: [directory, ...searched].join(path.delimiter) }
  } catch {
    return env
  }
}
