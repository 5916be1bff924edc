/** A selector that exceeds one of these limits is refused with `InvalidSelector`. */
export const selectorLimits = {
  /** The length of a selector. Programs generate lists of a few thousand ids. Also limits text joined with `+`. */
  selectorCharsMax: 65_536,
  /** How deeply operators and parentheses may nest, which protects the stack. A chain of AND or OR is one level. */
  selectorDepthMax: 128,
  /**
   * The characters in a selector's LIKE patterns that stand between two `%`. Only these are searched for, so the time
   * to match is at most this number times the length of the property. Guess.
   */
  selectorSearchedCharsMax: 2_048,
} as const
