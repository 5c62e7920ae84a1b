// The version of Redis that clients and scripts are told.

/**
 * Clients choose what they send by this version. They need 7.4 for the TTLs of hash fields and for client-side caches. With 8, they would
 * expect JSON and search.
 */
export const COMPATIBLE_VERSION = '7.4.0'
