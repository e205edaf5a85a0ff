import { afterAll, expect, test } from 'vitest'
import { GoScript } from '../support/installation/go-script.ts'
import { readModuleFile, resourceValidator } from '../support/proxies/custom-resource.ts'
import { readGatewayRecipe } from '../support/proxies/gateway-recipe.ts'
import { manifestsIn } from './chart.ts'
import { readRepositoryFile } from './read-file.ts'

// Validates the recipes with the Go modules of the gateways.

const BUILD_MS_MAX = 300_000
const CONTOUR = 'github.com/projectcontour/contour@v1.33.8'
const KGATEWAY = 'github.com/kgateway-dev/kgateway/v2@v2.1.2'
const KGATEWAY_KINDS = 'install/helm/kgateway-crds/templates/gateway.kgateway.dev'

const istio = new GoScript(
  `package main

import (
	"fmt"
	"io"
	"os"

	"google.golang.org/protobuf/encoding/protojson"
	"istio.io/api/networking/v1alpha3"
)

func main() {
	spec, _ := io.ReadAll(os.Stdin)
	if err := protojson.Unmarshal(spec, &v1alpha3.EnvoyFilter{}); err != nil {
		fmt.Print(err)
		os.Exit(1)
	}
}
`,
  ['istio.io/api v1.32.0'],
)

const envoyGateway = new GoScript(
  `package main

import (
	"os"

	gateway "github.com/envoyproxy/gateway"
)

func main() { os.Stdout.Write(gateway.GatewayCRDs) }
`,
  ['github.com/envoyproxy/gateway v1.9.1'],
)

const contour = new GoScript(
  `package main

import (
	"fmt"
	"os"

	"github.com/projectcontour/contour/pkg/config"
)

func main() {
	parameters, err := config.Parse(os.Stdin)
	if err == nil {
		err = parameters.Validate()
	}
	if err != nil {
		fmt.Print(err)
		os.Exit(1)
	}
}
`,
  [CONTOUR.replace('@', ' ')],
)

afterAll(() => {
  contour.remove()
  istio.remove()
  envoyGateway.remove()
})

test.for([
  ['contour', 'ExtensionService', CONTOUR, 'examples/contour/01-crds.yaml'],
  ['kgateway', 'GatewayExtension', KGATEWAY, `${KGATEWAY_KINDS}_gatewayextensions.yaml`],
  ['kgateway', 'TrafficPolicy', KGATEWAY, `${KGATEWAY_KINDS}_trafficpolicies.yaml`],
] as const)('%s accepts the %s', ([name, kind, module, path], { skip }) => {
  const file = readModuleFile(module, path)
  if ('error' in file) return skip(file.error)
  const isValid = resourceValidator(kind, file.text)
  const manifest = manifestsIn(readRepositoryFile(`deploy/gateways/${name}.yaml`)).find(
    (one) => one.kind === kind,
  )
  expect(isValid(manifest) || isValid.errors).toBe(true)
  expect(isValid({ ...manifest, spec: { ...manifest?.spec, misspelt: 1 } })).toBe(false)
})

test('contour accepts its configuration', { timeout: BUILD_MS_MAX }, ({ skip }) => {
  const built = contour.build()
  if (built !== true) return skip(built)
  const manifests = manifestsIn(readRepositoryFile('deploy/gateways/contour.yaml'))
  const text = manifests.at(-1)?.data?.['contour.yaml'] ?? ''
  expect(text).toContain('extensionService: default/weir')
  expect(contour.run(text)).toEqual({ status: 0, output: '' })
  expect(contour.run(text.replace('failOpen', 'failOpn')).status).toBe(1)
})

test('the EnvoyFilter is valid in Istio 1.32', { timeout: BUILD_MS_MAX }, ({ skip }) => {
  const built = istio.build()
  if (built !== true) return skip(built)
  const check = (change?: (text: string) => string) =>
    istio.run(JSON.stringify(readGatewayRecipe('istio', change).manifests.at(-1)?.spec))
  expect(check()).toEqual({ status: 0, output: '' })
  const misspelt = check((text) => text.replace('subFilter', 'subFiltr'))
  expect(misspelt).toMatchObject({ status: 1, output: expect.stringContaining('subFiltr') })
})

test('the EnvoyPatchPolicy is valid in Envoy Gateway 1.9', { timeout: BUILD_MS_MAX }, ({
  skip,
}) => {
  const built = envoyGateway.build()
  if (built !== true) return skip(built)
  const isValid = resourceValidator('EnvoyPatchPolicy', envoyGateway.run().output)
  const check = (change?: (text: string) => string) =>
    isValid(readGatewayRecipe('envoy-gateway', change).manifests.at(-1))
  expect(check() || isValid.errors).toBe(true)
  expect(check((text) => text.replace('targetRef', 'targetRf'))).toBe(false)
})
