// Gets the source of an earlier commit from Git.
import { execFileSync } from 'node:child_process'
import { mkdtemp, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { bundle } from './bundle-programs.ts'

const ROOT = path.join(import.meta.dirname, '../..')

/** A temporary directory with these paths of the commit, and the packages of this checkout. The caller removes it. */
export async function sourceOf(commit: string, paths = ['src', 'package.json']): Promise<string> {
  const checkout = await mkdtemp(path.join(tmpdir(), 'insi-release-'))
  const git = (...words: string[]): Buffer => execFileSync('git', words, { cwd: ROOT, maxBuffer: 1 << 28 })
  try {
    git('cat-file', '-e', commit)
  } catch {
    git('fetch', '--depth', '1', 'origin', commit)
  }
  execFileSync('tar', ['-x', '-C', checkout], { input: git('archive', commit, ...paths) })
  await symlink(path.join(ROOT, 'node_modules'), path.join(checkout, 'node_modules'))
  return checkout
}

/** Like sourceOf(), with these programs in the directory `programs`. */
export async function builtRelease(commit: string, programs: readonly string[]): Promise<string> {
  const checkout = await sourceOf(commit)
  // A generated file that the tests do not need.
  await writeFile(path.join(checkout, 'src/http/console.html'), '')
  await bundle(checkout, path.join(checkout, 'programs'), programs)
  return checkout
}
