// Sends the name lookups of all sockets through NameLookups. An option would not reach those of fetch(), of proxies and of the S3 library.
import type { LookupFunction } from 'node:net'
import { systemClock } from '../base/clock.ts'
import type { Log } from '../base/log.ts'
import { NameLookups } from '../base/name-lookups.ts'

let currentLog: Log | undefined

/** Call this once, at the start of a program. With the default pool of threads, two lookups of one name would block all others. */
export function shareLookups(runningMax = 1): void {
  const dns = process.getBuiltinModule('node:dns')
  const { isIP } = process.getBuiltinModule('node:net')
  const { lookup } = new NameLookups(
    dns.lookup,
    systemClock,
    { warn: (...line) => currentLog?.warn(...line) },
    runningMax,
  )
  dns.lookup = new Proxy<typeof dns.lookup>(dns.lookup, {
    // Sockets always pass options.
    apply: (original: LookupFunction, _, words: Parameters<LookupFunction>) =>
      (typeof words[1] === 'object' && isIP(words[0]) === 0 ? lookup : original)(...words),
  })
}

export function logLookups(log: Log): void {
  currentLog = log
}
