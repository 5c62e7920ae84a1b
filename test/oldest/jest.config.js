// `.ci/run oldest` runs these tests, and the programs that they start, with the oldest supported versions of Node.js.
import base from '../cluster/jest.config.js'

export default {
  ...base,
  rootDir: '../..',
  testPathIgnorePatterns: [],
  testMatch: [
    '<rootDir>/test/oldest/*.test.ts',
    '<rootDir>/test/cluster/company-ca.test.ts',
    '<rootDir>/test/http/tls/node-trust.test.ts',
    '<rootDir>/test/unit/archive/formats/compression.long.test.ts',
    '<rootDir>/test/unit/services/admission/connections/accepting.test.ts',
  ],
}
