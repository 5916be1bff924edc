/** Repeats the version in package.json, because the built package does not read that file. A test compares the two. */
export const version = '0.5.0'

/** The version of the protocol between peers. Peers connect only if they have the same. Raise it with each change. */
export const protocolVersion = 2
