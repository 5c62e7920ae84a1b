// Reads tokens from a file that another program replaces, as Kubernetes does for a ServiceAccount.
import { requireArgument } from './errors.ts'

const CAUSES: Readonly<Record<string, string>> = {
  ENOENT: 'does not exist',
  EACCES: 'is not readable for this user',
  EISDIR: 'is a directory',
}

/**
 * Example: `connect(url, tokenFile('/var/run/secrets/insi/token'))`. The client reads the file again before the token expires, and if it is
 * refused. Needs Node.js 22.3 or newer, Deno or Bun. If the file cannot be read, calls fail with UNREACHABLE and the cause.
 */
export function tokenFile(path: string): () => Promise<string> {
  requireArgument(typeof path === 'string' && path !== '', 'the path of the token file is missing')
  // An import would break bundles for browsers.
  const files = globalThis.process?.getBuiltinModule?.('fs/promises')
  requireArgument(files !== undefined, 'tokenFile needs Node.js 22.3 or newer, Deno or Bun')
  // Text without a directory could be the token itself, passed by mistake. The system's errors would repeat it, too.
  const name = /[/\\]/.test(path) ? `the token file ${path}` : 'the token file'
  return async () => {
    const text = await files.readFile(path, 'utf8').catch(({ code = '' }: NodeJS.ErrnoException) => {
      throw new Error(`${name} ${CAUSES[code] ?? `cannot be read (${code})`}`)
    })
    const token = text.trim()
    if (token === '') throw new Error(`${name} is empty`)
    if (/[^\x21-\x7e]/.test(token)) throw new Error(`${name} contains other text than a token`)
    return token
  }
}
