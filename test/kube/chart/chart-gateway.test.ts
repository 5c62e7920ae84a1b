// Tests the chart's objects for the Gateway API, and validates them against its schema.
import { BackendTLSPolicy } from '@kubernetes-models/gateway-api/gateway.networking.k8s.io/v1/BackendTLSPolicy'
import { HTTPRoute } from '@kubernetes-models/gateway-api/gateway.networking.k8s.io/v1/HTTPRoute'
import { parseAllDocuments } from 'yaml'
import { render, requireHelm } from '../support/cluster-tools.ts'

requireHelm()

const ROUTE = ['httpRoute.enabled=true', 'httpRoute.parentRefs[0].name=public']
const TLS = ['tls.enabled=true', 'tls.existingSecret=given']
const SERVICE = { group: '', kind: 'Service', name: 'insi' }

/** Rejects if an object does not match the schema. */
async function specsOf(...values: string[]): Promise<unknown[]> {
  return parseAllDocuments(await render(values))
    .filter((document) => document.get('apiVersion') === HTTPRoute.apiVersion)
    .map((document) => {
      const object = new (document.get('kind') === HTTPRoute.kind ? HTTPRoute : BackendTLSPolicy)(document.toJS())
      object.validate()
      return object.spec
    })
}

test('there are none by default', async () => {
  expect(await specsOf(...TLS)).toEqual([])
})

test('the route leads only to the public port, and has no time limit', async () => {
  const more = ['httpRoute.parentRefs[0].port=443', 'httpRoute.hostnames={*.example.org}', 'service.port=80']
  expect(await specsOf(...ROUTE, ...more)).toEqual([
    {
      parentRefs: [{ group: 'gateway.networking.k8s.io', kind: 'Gateway', name: 'public', port: 443 }],
      hostnames: ['*.example.org'],
      rules: [
        {
          matches: [{ path: { type: 'PathPrefix', value: '/' } }],
          backendRefs: [{ ...SERVICE, port: 80, weight: 1 }],
          timeouts: { request: '0s' },
        },
      ],
    } satisfies HTTPRoute['spec'],
  ])
  expect(JSON.stringify(await specsOf(...ROUTE, 'httpRoute.requestTimeout='))).not.toContain('timeouts')
})

test('with TLS, the gateway verifies the name of the service', async () => {
  const targetRefs = [{ ...SERVICE, sectionName: 'public' }]
  const hostname = 'insi.insi.svc.cluster.local'
  expect(await specsOf(...ROUTE, ...TLS, 'httpRoute.caConfigMap=ca')).toContainEqual({
    targetRefs,
    validation: { hostname, caCertificateRefs: [{ group: '', kind: 'ConfigMap', name: 'ca' }] },
  } satisfies BackendTLSPolicy['spec'])
  expect(await specsOf(...ROUTE, ...TLS)).toContainEqual({
    targetRefs,
    validation: { hostname, wellKnownCACertificates: 'System' },
  } satisfies BackendTLSPolicy['spec'])
})

test.each([
  [['httpRoute.enabled=true'], 'needs a Gateway'],
  [[...ROUTE, 'config.serverMustUseTLS=true'], 'cannot verify'],
  [[...ROUTE, 'httpRoute.requestTimeout=never'], 'requestTimeout'],
  [[...ROUTE, 'httpRoute.parentRefs[0].port=https'], 'port must be integer'],
])('%j is rejected', async (values, message) => {
  await expect(specsOf(...values)).rejects.toThrow(message)
})
