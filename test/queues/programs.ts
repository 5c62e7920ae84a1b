// Starts the programs in this directory.
import { execFileSync } from 'node:child_process'
import path from 'node:path'
import { ExampleProgram } from '../support/examples/example-program.ts'

export const fileOf = (name: string): string => path.join(import.meta.dirname, name)

export function install(directory: string, ...words: string[]): void {
  execFileSync('python3', ['-m', 'pip', 'install', '--no-compile', '--target', directory, ...words], { stdio: 'pipe' })
}

/** Installs the Python packages in `home`. Returns a function that starts a program with REDIS_URL. */
export function programsIn(home: string) {
  install(home, '-r', fileOf('requirements.txt'))
  return starterFor(home)
}

/** Call this after `programsIn`. Its programs get another version of Celery. */
export function programsWithCelery(version: string, home: string) {
  const directory = path.join(home, `celery-${version}`)
  install(directory, '--no-deps', `celery==${version}`)
  return starterFor(directory, home)
}

export function starterFor(home: string, ...more: string[]) {
  const python = {
    PYTHONPATH: [home, ...more, import.meta.dirname].join(':'),
    PYTHONPYCACHEPREFIX: home,
    // Without bytecode, each start compiles Celery and the standard library again.
    PYTHONDONTWRITEBYTECODE: '',
  }
  return (url: string, ...command: [string, ...string[]]) =>
    new ExampleProgram(command, { ...process.env, ...python, REDIS_URL: url })
}
