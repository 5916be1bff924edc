/** Another peer sent malformed data. The receiving code handles this error, so it never reaches the application. */
export class WireError extends Error {
  override readonly name = 'WireError'
}
