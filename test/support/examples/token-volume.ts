// The volume in docs/SERVICE-ACCOUNTS.md.
import { examplesOf } from './http-guides.ts'

export const guideTokenSeconds = (): number =>
  Number(/expirationSeconds: (\d+)/.exec(examplesOf('SERVICE-ACCOUNTS.md', 'yaml', '').join())?.[1])
