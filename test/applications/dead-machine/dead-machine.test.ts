// Runs trial.ts with the settings in docs/reference/DEAD-MACHINES.md. Each line `SETTINGS HEADING` in a program is replaced by the code of that section.
import { execFileSync } from 'node:child_process'
import { mkdtempDisposableSync, readFileSync, readdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { packagesOf } from '../../queues/programs.ts'
import { waitDeadlineMs } from '../../support/deadlines.ts'
import { ROOT } from '../../support/programs.ts'

const HERE = import.meta.dirname
const PAGE = readFileSync(`${ROOT}/docs/reference/DEAD-MACHINES.md`, 'utf8')
const settingsOf = (_line: string, heading: string): string =>
  /^```\w+\n(.*?)^```$/ms.exec(PAGE.split(`\n## ${heading}\n`)[1]!)![1]!

test('all clients stay on a healthy machine, and leave a dead one within 30 seconds', () => {
  using directory = mkdtempDisposableSync(`${tmpdir()}/insi-dead-machine-`)
  const home = directory.path
  const run = (program: string, ...words: string[]) =>
    execFileSync(program, words, { cwd: home, stdio: 'pipe', timeout: waitDeadlineMs(), killSignal: 'SIGKILL' })
  for (const name of readdirSync(HERE)) {
    const text = readFileSync(`${HERE}/${name}`, 'utf8')
    writeFileSync(`${home}/${name}`, text.replace(/(?:\/\/|#) SETTINGS (\S+)$/gm, settingsOf))
  }
  symlinkSync(`${ROOT}/node_modules`, `${home}/node_modules`)
  // The trial has no network to install them.
  packagesOf()
  run('go', 'build', '-buildvcs=false')
  run('mvn', '-q', 'dependency:copy-dependencies', '-DoutputDirectory=jars')

  // All processes of the trial end with it.
  run('unshare', '-rn', '--pid', '--mount-proc', '--kill-child', process.execPath, `${HERE}/trial.ts`, home)

  const { seconds, ...others } = JSON.parse(readFileSync(`${home}/result.json`, 'utf8')) as { seconds: object }
  process.stdout.write(`Seconds: ${JSON.stringify(seconds, null, 2)}\n`)
  expect(others).toEqual({ closedWhileHealthy: 0, lostLocks: 0, hangsWithoutSettings: true })
  expect(Object.entries(seconds).filter(([, count]) => count > 30)).toEqual([])
})
