// `npm run test:kube`: tests that need helm, kubectl and a Kubernetes cluster, which KUBECONFIG must point to. Set INSI_KUBE_SUITE=subset
// to skip the slowest ones.
import { existsSync } from 'node:fs'
import path from 'node:path'
import base from '../../jest.config.js'

/** What remains takes about twenty minutes. */
const NOT_IN_SUBSET = [
  'absent-reconciler.test.ts',
  'backup.test.ts',
  'changed-secret.test.ts',
  'guards.test.ts',
  'identity.test.ts',
  'larger-disks.test.ts',
  'lost-quorum.test.ts',
  'ordinary-upgrades.test.ts',
  'outage.test.ts',
  'reconciler-alerts.test.ts',
  'reconciler-kills.test.ts',
  'reconciler.test.ts',
  'secret-and-certificate.test.ts',
  'soak.test.ts',
]

const suite = process.env.INSI_KUBE_SUITE ?? 'whole'
if (!['whole', 'subset'].includes(suite)) throw new Error(`INSI_KUBE_SUITE must be whole or subset, not ${suite}`)
for (const file of NOT_IN_SUBSET) {
  if (!existsSync(path.join(import.meta.dirname, file)))
    throw new Error(`NOT_IN_SUBSET contains ${file}, which does not exist`)
}
const leftOut = suite === 'subset' ? NOT_IN_SUBSET : []

export default {
  ...base,
  rootDir: '../..',
  testMatch: ['<rootDir>/test/kube/**/*.test.ts'],
  testPathIgnorePatterns: leftOut.map((file) => `<rootDir>/test/kube/${file}$`),
  reporters: ['default', ['<rootDir>/test/kube/measurements-reporter.js', { leftOut }]],
}
