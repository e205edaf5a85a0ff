// Finds the rules and the variables of nodes in Kubernetes resources, such as those that Helm renders.

import { parseYaml, type YamlDocument } from '../../../base/documents/yaml-document.ts'
import { isMapping, type Mapping } from '../../../rules/validation/limit-errors.ts'

export interface RulesOfResource {
  /** As kubectl names it: `configmap/weir-rules`. */
  readonly resource: string
  readonly document: YamlDocument
}

export interface VariableOfResource {
  readonly resource: string
  readonly name: string
  readonly text: string
}

/** The resources among the documents of a file, also those in a list of kubectl. */
export function resourcesIn(documents: readonly unknown[]): Mapping[] {
  return mappingsIn(documents)
    .filter(({ apiVersion, kind }) => apiVersion !== undefined && kind !== undefined)
    .flatMap((resource) => (resource.kind === 'List' ? mappingsIn(resource.items) : [resource]))
}

/** Each of the different rules once, because the chart's hook repeats them. */
export function findRules(resources: readonly Mapping[]): RulesOfResource[] {
  const seen = new Set<string>()
  return resources.flatMap((resource) => {
    const text = valueAt(resource, 'data', 'rules.yaml')
    if (resource.kind !== 'ConfigMap' || typeof text !== 'string' || seen.has(text.trimEnd()))
      return []
    const document = parseYaml(text)
    // Prometheus has files with the same name.
    if (!isOfChart(resource) && valueAt(document.value, 'version') !== 1) return []
    seen.add(text.trimEnd())
    return { resource: nameOf(resource), document }
  })
}

/** The variables of each container `weir` that runs a node, except those that get their value in the pod. */
export function findVariables(resources: readonly Mapping[]): VariableOfResource[] {
  return resources.flatMap((resource) =>
    mappingsIn(containersOf(resource))
      .filter(({ name, args }) => name === 'weir' && Array.isArray(args) && args[0] === 'serve')
      .flatMap(({ env }) => mappingsIn(env))
      .map(({ name, value }) => ({ name: String(name), text: String(value ?? '') }))
      // Kubernetes replaces `$(POD_IP)`. Only the name of such a variable can be checked.
      .map(({ name, text }) => ({
        resource: nameOf(resource),
        name,
        text: text.includes('$(') ? '' : text,
      })),
  )
}

function containersOf(resource: Mapping): unknown[] {
  // For sidecars, the chart renders no pod. Its ConfigMap has the lines that users add to theirs.
  const lines = isOfChart(resource) ? valueAt(resource, 'data', 'sidecar.yaml') : undefined
  const owner = typeof lines === 'string' ? parseYaml(lines).value : resource
  const pod = valueAt(owner, 'spec', 'template', 'spec') ?? valueAt(owner, 'spec')
  return [valueAt(pod, 'initContainers'), valueAt(pod, 'containers')].flat()
}

function isOfChart(resource: Mapping): boolean {
  return valueAt(resource, 'metadata', 'labels', 'app.kubernetes.io/name') === 'weir'
}

function nameOf(resource: Mapping): string {
  return `${String(resource.kind).toLowerCase()}/${valueAt(resource, 'metadata', 'name') ?? ''}`
}

function valueAt(value: unknown, ...path: readonly string[]): unknown {
  return path.reduce((parent, name) => (isMapping(parent) ? parent[name] : undefined), value)
}

function mappingsIn(list: unknown): Mapping[] {
  return Array.isArray(list) ? list.filter(isMapping) : []
}
