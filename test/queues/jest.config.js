// Runs job queues on three nodes. Needs python3, sidekiq and, for all cases, go, java and mvn.
import base from '../../jest.config.js'

// A restarted node applies large jobs again before it is ready. The deadlines only end what hangs.
process.env['WAIT_MS_MAX'] ??= '90000'

export default {
  ...base,
  rootDir: '../..',
  testMatch: ['<rootDir>/test/queues/**/*.test.ts'],
  testPathIgnorePatterns: [],
  globalSetup: '<rootDir>/test/support/bundle-programs.ts',
  // The first tests also wait for the workers to start.
  testTimeout: 180_000,
}
