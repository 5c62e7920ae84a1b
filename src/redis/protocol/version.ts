// The version of Redis that clients and scripts are told.

/** Clients choose what they send by this version. Valkey reports the same, because later ones have commands that it lacks. */
export const COMPATIBLE_VERSION = '7.2.4'
