// Reads the first line of a script, which can have flags: #!lua flags=no-writes
import { RedisError } from '../protocol/errors.ts'

const FLAGS: ReadonlySet<string> = new Set([
  'no-writes',
  'allow-oom',
  'allow-stale',
  'no-cluster',
  'allow-cross-slot-keys',
  'allow-key-locking',
])

export function withoutShebang(source: Buffer): { readonly text: Buffer; readonly hasNoWrites: boolean } {
  if (source.toString('latin1', 0, 2) !== '#!') return { text: source, hasNoWrites: false }
  const [engine, ...options] = source.toString('utf8', 2).split('\n', 1).join('').trim().split(/\s+/)
  if (engine !== 'lua') throw new RedisError(`ERR Could not find scripting engine '${engine ?? ''}'`)
  const flags = options.flatMap((one) => (one.startsWith('flags=') ? one.slice(6).split(',') : [one]))
  const unknown = flags.find((flag) => !FLAGS.has(flag))
  if (unknown !== undefined) throw new RedisError(`ERR Unexpected flag in script shebang: ${unknown}`)
  // A comment, so that errors have the right line.
  return { text: Buffer.concat([Buffer.from('--'), source.subarray(2)]), hasNoWrites: flags.includes('no-writes') }
}
