// The releases whose formats a node can keep, so that an upgrade can be rolled back.

/** The newest version of commands that each can apply. */
export const RELEASED_COMMAND_VERSIONS = {
  '0.1.0': 6,
  '0.2.0': 8,
  '0.3.0': 11,
  '0.4.0': 12,
  '0.5.0': 12,
  '0.6.0': 12,
  '0.7.0': 12,
  '0.8.0': 12,
} as const

export const PREVIOUS_RELEASE = { name: '0.8.0', commandVersion: RELEASED_COMMAND_VERSIONS['0.8.0'] } as const

/** The oldest release that can apply all commands of a cluster, or the previous one if that has no newer formats. */
export function releaseWith(commandVersion: number): { readonly name: string; readonly commandVersion: number } {
  const found = Object.entries(RELEASED_COMMAND_VERSIONS).find(([, version]) => version >= commandVersion)
  return found === undefined || found[1] === PREVIOUS_RELEASE.commandVersion
    ? PREVIOUS_RELEASE
    : { name: found[0], commandVersion: found[1] }
}
