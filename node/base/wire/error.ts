/** Another peer sent malformed data. The receiving code handles this error, so it never reaches the application. */
export class WireError extends Error {
  override readonly name = 'WireError'
}

/** Returns the result of `decode`, or undefined if it throws `WireError`. */
export function unlessMalformed<T>(decode: () => T): T | undefined {
  try {
    return decode()
  } catch (error) {
    if (error instanceof WireError) return undefined
    throw error
  }
}
