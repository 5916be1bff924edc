export async function openInBrowser(link: string): Promise<boolean> {
  const { default: open } = await import('open')
  return open(link).then(
    () => true,
    // The commands also print the link, so the user can open it by hand.
    () => false,
  )
}
