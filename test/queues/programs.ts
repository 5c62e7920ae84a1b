// Starts the programs in this directory.
import { execFileSync } from 'node:child_process'
import path from 'node:path'
import { ExampleProgram } from '../support/examples/example-program.ts'

export const fileOf = (name: string): string => path.join(import.meta.dirname, name)

/** Installs the Python packages in `home`. Returns a function that starts a program with REDIS_URL. */
export function programsIn(home: string) {
  const install = ['-m', 'pip', 'install', '--no-compile', '--target', home, '-r', fileOf('requirements.txt')]
  execFileSync('python3', install, { stdio: 'pipe' })
  const python = { PYTHONPATH: `${home}:${import.meta.dirname}`, PYTHONPYCACHEPREFIX: home }
  return (url: string, ...command: [string, ...string[]]) =>
    new ExampleProgram(command, { ...process.env, ...python, REDIS_URL: url })
}
