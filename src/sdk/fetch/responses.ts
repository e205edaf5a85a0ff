import { EXPOSE_HEADERS, exposedHeaders } from '../guard/cors-headers.ts'
import { mergedFields } from '../guard/several-limits.ts'

/**
 * Adds the fields of a limit to those of inner limits, whose denials have `Retry-After`. With
 * `hasOrigin`, scripts may read them: the app can add its CORS fields later.
 */
export function withHeaders(
  response: Response,
  fields: Readonly<Record<string, string>>,
  hasOrigin: boolean,
): Response {
  const add = (target: Response) => {
    const header = (name: string) => target.headers.get(name)
    const merged = mergedFields(fields, header, header('retry-after') ? 'other' : undefined)
    for (const [name, value] of merged) target.headers.set(name, value)
    const exposed = hasOrigin ? exposedHeaders(header) : undefined
    if (exposed !== undefined) target.headers.set(EXPOSE_HEADERS, exposed)
    return target
  }
  // The `Response` of @hono/node-server 1 forgets changed headers when its body is first looked at.
  void response.bodyUsed
  try {
    return add(response)
  } catch {
    // Responses from `fetch` and `Response.redirect` cannot be changed. Upgrades cannot be copied.
    return response.status < 200 ? response : add(new Response(response.body, response))
  }
}

/**
 * Calls `onEnd` once: when the body is complete, breaks or is cancelled, or the client has left. The
 * body closes after `onEnd`, so the next request of the client finds its effect. `isCut` says that
 * the reader has ended the body, so its writer may still work.
 */
export function untilBodyEnds(
  response: Response,
  body: ReadableStream<Uint8Array>,
  left: AbortSignal,
  onEnd: (isCut: boolean) => Promise<void>,
): Response {
  const reader = body.getReader()
  let ended: Promise<void> | undefined
  let isCut = false
  const end = () => {
    left.removeEventListener('abort', onLeft)
    ended ??= onEnd(isCut)
    return ended
  }
  const cancel = async (reason: unknown) => {
    isCut = true
    await reader.cancel(reason).catch(() => undefined)
    await end()
  }
  // A server may drop the response of a client that has left, without cancelling its body.
  const onLeft = () => void cancel(left.reason)
  if (left.aborted) onLeft()
  else left.addEventListener('abort', onLeft)
  const passed = new ReadableStream<Uint8Array>({
    async pull(controller) {
      const next = await reader.read().catch(async (error) => {
        await end()
        throw error
      })
      if (!next.done) return controller.enqueue(next.value)
      await end()
      controller.close()
    },
    cancel,
  })
  return new Response(passed, response)
}
