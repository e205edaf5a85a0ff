/** Sends a request of a scenario as often as it says, one after the other. */
export async function repeatRequest(
  { times = 1 }: { readonly times?: number; readonly preflight?: boolean },
  send: () => Promise<void>,
): Promise<void> {
  for (let sent = 0; sent < times; sent++) await send()
}
