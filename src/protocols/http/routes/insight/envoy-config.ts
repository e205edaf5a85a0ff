import type { FastifyInstance } from 'fastify'
import { printable } from '../../../../base/terminal/printable.ts'
import type { DescriptorDomains } from '../../../../rules/envoy/descriptor-tree.ts'
import { addRoute } from '../../add-route.ts'
import type { AdminServerDependencies } from '../../admin-dependencies.ts'

/** Shows the limits for Envoy, at the path that envoyproxy/ratelimit uses. */
export function addEnvoyConfigRoute(
  app: FastifyInstance,
  { status }: AdminServerDependencies,
): void {
  addRoute(app, 'GET', '/rlconfig', {
    summary: 'The limits of --rls-config, one a line',
    handler: async (_request, reply) => {
      const { renderLimits } = await import('../../../../rules/envoy/render-limits.ts')
      // Only files in the format of envoyproxy/ratelimit have such limits.
      const domains = status.book.definition.descriptorLimits as DescriptorDomains | undefined
      const lines = domains === undefined ? [] : renderLimits(domains)
      // As bytes, because the admin server escapes line breaks in texts.
      const bytes = Buffer.from(lines.map((line) => `${printable(line)}\n`).join(''))
      return reply.type('text/plain; charset=utf-8').send(bytes)
    },
  })
}
