import { describe, expect, test } from 'vitest'
import { parse } from 'yaml'
import { readGatewayRecipe } from '../support/proxies/gateway-recipe.ts'
import { readRepositoryFile } from './read-file.ts'

const manual = ['docs/applications/envoy.md', 'docs/applications/envoy.md']
  .map(readRepositoryFile)
  .join('')

/** The block of YAML in the manual that starts with this text. */
function blockOf(beginning: string): string {
  const blocks = manual.matchAll(/```yaml\n(.*?)```/gs)
  return [...blocks].map(([, text = '']) => text).find((text) => text.startsWith(beginning)) ?? ''
}

describe.each(['istio', 'envoy-gateway'])('the recipe for %s', (name) => {
  const recipe = readGatewayRecipe(name)

  test('adds the cluster and the filter of the manual', () => {
    const { load_assignment, ...cluster } = parse(blockOf('name: weir\n'))
    expect(recipe.cluster).toMatchObject(cluster)
    expect(recipe.filter).toEqual(parse(blockOf('name: envoy.filters.http.ratelimit\n')))
  })
})

test('the replicas of Envoy Gateway find each other by the Service of the manual', () => {
  const { provider } = parse(blockOf('config:\n')).config.envoyGateway
  const { env } = provider.kubernetes.rateLimitDeployment.container
  const { metadata, spec } = parse(blockOf('apiVersion: v1\nkind: Service\n'))
  const [{ port }] = spec.ports
  expect(env).toEqual([{ name: 'WEIR_SEEDS', value: `${metadata.name}:${port}` }])
})
