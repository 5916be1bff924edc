export const selectorLimits = {}
