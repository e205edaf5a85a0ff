import { readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { type Manifest, manifestsIn } from '../../deploy/chart.ts'
import { answerWith200, assignment, listener } from '../envoy/envoy-config.ts'

const RECIPES = resolve(import.meta.dirname, '../../../deploy/gateways')

/** A file of `deploy/gateways`, and what it adds to Envoy. */
export interface GatewayRecipe {
  readonly manifests: readonly Manifest[]
  readonly cluster: { readonly name: string; readonly [field: string]: unknown }
  readonly filter: object
}

/** @param change Edits the text of the file first. */
export function readGatewayRecipe(name: string, change = (text: string) => text): GatewayRecipe {
  const text = change(readFileSync(resolve(RECIPES, `${name}.yaml`), 'utf8'))
  const manifests = manifestsIn(text)
  const { spec } = manifests.at(-1) as Manifest
  const [cluster, filter] =
    spec.configPatches?.map((one: Patch) => one.patch?.value) ??
    spec.jsonPatches.map((one: Patch) => one.operation?.value)
  return { manifests, cluster, filter }
}

interface Patch {
  readonly patch?: { readonly value: object }
  readonly operation?: { readonly value: object }
}

export interface RecipePorts {
  readonly clients: number
  /** A second listener of the same Envoy, which answers 200. */
  readonly upstream: number
  readonly node: number
}

/** The configuration of an Envoy with the cluster and the filter of a recipe. */
export function envoyConfigOf({ cluster, filter }: GatewayRecipe, ports: RecipePorts): object {
  const toApp = { match: { prefix: '/' }, route: { cluster: 'app' } }
  return {
    static_resources: {
      listeners: [
        listener('clients', ports.clients, [toApp], [filter]),
        listener('upstream', ports.upstream, [answerWith200], []),
      ],
      clusters: [
        { ...cluster, load_assignment: assignment(cluster.name, [ports.node]) },
        { name: 'app', type: 'STATIC', load_assignment: assignment('app', [ports.upstream]) },
      ],
    },
  }
}
