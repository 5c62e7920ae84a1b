// Holds the lifetime of the token in docs/SERVICE-ACCOUNTS.md against the rule by which the kubelet renews tokens.
import { readFileSync } from 'node:fs'
import { SIGNED_TOKEN_LIFETIME_MS_MAX } from '../../src/contract/limits.ts'
import { guideTokenSeconds } from '../support/examples/token-volume.ts'

const OUTAGE_SECONDS = 600
/** The kubelet looks at a pod's volumes every 60 to 90 s. */
const LOOK_SECONDS_MAX = 90
/** It waits up to this long before it repeats a failed mount. */
const BACKOFF_SECONDS_MAX = 122

test("with the guide's volume, a token outlasts ten minutes without the API server", () => {
  const seconds = guideTokenSeconds()
  // The outage begins just before the first look in the last fifth of the token's life, and ends just after a failed attempt.
  expect(seconds / 5).toBeGreaterThan(LOOK_SECONDS_MAX + OUTAGE_SECONDS + BACKOFF_SECONDS_MAX + LOOK_SECONDS_MAX)
  expect(seconds * 1000).toBeLessThanOrEqual(SIGNED_TOKEN_LIFETIME_MS_MAX)
  const guide = readFileSync(new URL('../../docs/SERVICE-ACCOUNTS.md', import.meta.url), 'utf8')
  for (const words of ['With these', 'takes up to']) expect(guide).toContain(`${words} ${seconds / 60} minutes`)
})
