// examples/backup.sh, with programs that fail.
import { spawnSync } from 'node:child_process'
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { ROOT } from '../support/programs.ts'

const PROGRAM = `#!/bin/sh
case "$*" in
  *"$FAILING"*) exit 1 ;;
  *'cluster backup'*) echo '{"name":"insi-0ea36cf1-1.insi"}' ;;
  *prune-backups*) touch "$HOME/pruned" ;;
esac
`

test.each([
  ['nothing', true],
  ['cluster backup', false],
  ['verify-backup', false],
])('if %s fails, whether it deletes old backups and reports success is %s', (failing, isDone) => {
  const home = mkdtempSync(path.join(tmpdir(), 'insi-nightly-'))
  const inHome = (name: string): string => path.join(home, name)
  try {
    for (const name of ['insic', 'insid']) writeFileSync(inHome(name), PROGRAM, { mode: 0o755 })
    const env = { PATH: `${home}:/usr/bin:/bin`, HOME: home, FAILING: failing, METRICS: inHome('metrics') }
    const { status } = spawnSync(path.join(ROOT, 'examples/backup.sh'), { env })
    expect([status === 0, existsSync(inHome('pruned')), existsSync(inHome('metrics'))]).toEqual([
      isDone,
      isDone,
      isDone,
    ])
  } finally {
    rmSync(home, { recursive: true })
  }
})
