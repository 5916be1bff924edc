export const KiB = 1024
export const MiB: number = 1024 * KiB
export const second = 1000
