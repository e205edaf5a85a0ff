import { onTestFinished, vi } from 'vitest'

let minutes = 0

/** Collects the warnings of the process. Those of earlier tests hold none of them back. */
export function recordWarnings(): string[] {
  const texts: string[] = []
  const now = performance.now.bind(performance)
  const laterMs = ++minutes * 60_000
  const spies = [
    vi.spyOn(process, 'emitWarning').mockImplementation((text) => void texts.push(`${text}`)),
    vi.spyOn(performance, 'now').mockImplementation(() => now() + laterMs),
  ]
  onTestFinished(() => {
    for (const spy of spies) spy.mockRestore()
  })
  return texts
}
