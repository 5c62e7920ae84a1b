// Runs unchanged programs on three nodes. test/README.md lists what they need.
import queues from '../queues/jest.config.js'

export default { ...queues, testMatch: ['<rootDir>/test/applications/**/*.test.ts'] }
