// Prepares the test framework.
import { configureGlobal } from 'fast-check'

// Property-based tests use the same input in every run, so that a failure can be repeated.
configureGlobal({ seed: 2 })

// Without a region or credentials, the S3 library would ask the metadata service of the machine that runs the tests.
process.env.AWS_EC2_METADATA_DISABLED = 'true'

// Jest would compare buffers byte by byte, which takes seconds for large ones.
expect.addEqualityTesters([
  (one, other) => (Buffer.isBuffer(one) && Buffer.isBuffer(other) ? one.equals(other) : undefined),
])
