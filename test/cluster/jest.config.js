// `npm run test:cluster`: tests that start programs and clusters.
import base, { needsHistory } from '../../jest.config.js'
import { useDeadlines } from '../support/deadlines.ts'

export default {
  ...base,
  ...useDeadlines('slow'),
  rootDir: '../..',
  testMatch: [
    '<rootDir>/test/{cluster,formats,programs}/**/*.test.ts',
    ...needsHistory('test/formats/databases.test.ts'),
    ...needsHistory('test/formats/upgrade.test.ts'),
    ...needsHistory('test/programs/releases/releases.test.ts'),
  ],
  // Each test starts up to five processes.
  maxWorkers: 3,
  globalSetup: '<rootDir>/test/support/bundle-programs.ts',
}
