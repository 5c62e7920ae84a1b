// Cuts the power of small disks. Needs python3, and root or sudo without a password.
import cluster from '../cluster/jest.config.js'

export default { ...cluster, testMatch: ['<rootDir>/test/power/**/*.test.ts'] }
