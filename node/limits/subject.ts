export const subjectLimits = {}
