// Compares the replies of Insi with those of a real Valkey. Needs valkey-server and valkey-cli.
import base from '../../jest.config.js'

export default {
  ...base,
  rootDir: '../..',
  testMatch: ['<rootDir>/test/valkey/**/*.test.ts'],
  // `.ci/run` gives these tests a low priority.
  testTimeout: 300_000,
}
