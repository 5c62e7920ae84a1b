// The release to which an upgrade can be rolled back, and the newest version of commands that it can apply.
export const PREVIOUS_RELEASE = { name: '0.1.0', commandVersion: 6 } as const
