/** A test compares this with package.json, which the built package does not read. */
export const version = '0.2.0'
