// Runs job queues on three nodes. Needs python3, sidekiq and, for all cases, go, java and mvn.
import base from '../../jest.config.js'

export default {
  ...base,
  rootDir: '../..',
  testMatch: ['<rootDir>/test/queues/**/*.test.ts'],
  testPathIgnorePatterns: [],
  globalSetup: '<rootDir>/test/support/bundle-programs.ts',
  // The first tests also wait for the workers to start.
  testTimeout: 180_000,
}
