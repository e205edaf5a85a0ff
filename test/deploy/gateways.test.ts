import { describe, expect, test } from 'vitest'
import { parse } from 'yaml'
import { example } from '../support/manual/page-examples.ts'
import { readGatewayRecipe } from '../support/proxies/gateway-recipe.ts'

const page = 'docs/applications/envoy.md'

describe.each(['istio', 'envoy-gateway'])('the recipe for %s', (name) => {
  const recipe = readGatewayRecipe(name)

  test('adds the cluster and the filter of the manual', () => {
    const { load_assignment, ...cluster } = parse(example(page, 'yaml', 'STRICT_DNS'))
    expect(recipe.cluster).toMatchObject(cluster)
    expect(recipe.filter).toEqual(parse(example(page, 'yaml', 'rate_limit_service:')))
  })
})

test('the replicas of Envoy Gateway find each other by the Service of the manual', () => {
  const { provider } = parse(example(page, 'yaml', 'envoyGateway:')).config.envoyGateway
  const { env } = provider.kubernetes.rateLimitDeployment.container
  const { metadata, spec } = parse(example(page, 'yaml', 'kind: Service'))
  const [{ port }] = spec.ports
  expect(env).toEqual([{ name: 'WEIR_SEEDS', value: `${metadata.name}:${port}` }])
})
