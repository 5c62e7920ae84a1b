// How many API keys a tenant can have in addition to its own, including aliases. The state machine decides by these numbers, so changing
// one requires a new version of its commands.

/** The quota. It does not count replaced keys. */
export const KEYS_PER_TENANT_DEFAULT = 10_000
export const KEYS_PER_TENANT_MAX = 100_000

/** The limit while the cluster keeps the formats of 0.8.0. It also counts replaced keys. */
export const KEYS_BEFORE_QUOTA_MAX = 1_000

/** Room for rotations, whatever the quota is. */
export const SPARE_KEYS = 1_000
