// Compares the replies of Insi with those of a real Valkey. Needs valkey-server and valkey-cli.
import base from '../../jest.config.js'

export default {
  ...base,
  rootDir: '../..',
  testMatch: ['<rootDir>/test/valkey/**/*.test.ts'],
}
