// Runs job queues and the examples for ServiceAccounts. Needs python3, sidekiq, go and, for all cases, java and mvn.
import base from '../../jest.config.js'
import { useDeadlines } from '../support/deadlines.ts'

export default {
  ...base,
  ...useDeadlines('slowest'),
  rootDir: '../..',
  testMatch: ['<rootDir>/test/queues/**/*.test.ts'],
  testPathIgnorePatterns: [],
  globalSetup: '<rootDir>/test/support/bundle-programs.ts',
}
