/** Repeats the version in package.json, because the built package does not read that file. A test compares the two. */
export const version = '0.4.0'
