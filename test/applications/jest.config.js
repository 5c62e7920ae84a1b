// Runs unchanged programs on three nodes. Needs traefik, prometheus-redis-exporter, go, java and mvn.
import queues from '../queues/jest.config.js'

export default { ...queues, testMatch: ['<rootDir>/test/applications/**/*.test.ts'], testTimeout: 600_000 }
