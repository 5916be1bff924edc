/** Loaded into a peer with `--import`. At SIGUSR2, collects garbage and prints what the process still holds. */
process.on('SIGUSR2', () => {
  globalThis.gc?.()
  const { heapUsed, rss } = process.memoryUsage()
  const handles = process.getActiveResourcesInfo().length
  console.log(JSON.stringify({ event: 'probe', heapBytes: heapUsed, residentBytes: rss, handles }))
})
