// What the chart tells the pods about the backup location, and which of their variables they can read again.
import { parseAllDocuments } from 'yaml'
import { render, requireHelm } from '../support/cluster-tools.ts'

requireHelm()

interface Pod {
  readonly metadata: { readonly annotations?: object }
  readonly spec: {
    readonly containers: readonly {
      readonly env: readonly { readonly name: string; readonly value?: string }[]
      readonly volumeMounts: readonly { readonly name: string }[]
    }[]
    readonly volumes: readonly { readonly name: string; readonly projected?: { readonly sources: unknown } }[]
  }
}

const S3 = ['backup.enabled=true', 'backup.archiveLog=true', 'backup.location=s3://backups/insi/']
const CLAIM = ['backup.enabled=true', 'backup.existingClaim=backups']
const FROM_SECRET = 'backup.envFrom[0].secretRef.name=s3'
const WHOLE_SECRET = { secret: { name: 's3' } }

async function podsOf(...values: string[]) {
  const objects = parseAllDocuments(await render(values))
  const podOf = (kind: string, name: string, ...path: string[]) => {
    const found = objects.find((one) => one.get('kind') === kind && one.getIn(['metadata', 'name']) === name)
    const pod = JSON.parse(JSON.stringify(found?.getIn([...path, 'spec', 'template']) ?? null)) as Pod | null
    const [container] = pod?.spec.containers ?? []
    return {
      annotations: pod?.metadata.annotations,
      variables: Object.fromEntries(container?.env.map((one) => [one.name, one.value]) ?? []),
      mounts: container?.volumeMounts,
      certificates: pod?.spec.volumes.find((one) => one.name === 'backup-ca')?.projected?.sources,
      files: pod?.spec.volumes.find((one) => one.name === 'backup-env')?.projected,
    }
  }
  return {
    node: podOf('StatefulSet', 'insi'),
    archiver: podOf('Deployment', 'insi-archive'),
    job: podOf('CronJob', 'insi-backup', 'spec', 'jobTemplate'),
  }
}

test.each([
  [[], undefined, undefined, undefined],
  [S3, 'true', 'the reconciler', undefined],
  [CLAIM, undefined, 'the reconciler', undefined],
  [['backup.restoreFrom=s3://backups/insi/', 'backup.restore=latest'], undefined, 'the reconciler', 'latest'],
  [[...S3, 'reconciler.enabled=false'], 'true', undefined, undefined],
  [[...S3, 'backup.restore=never'], 'true', undefined, 'never'],
])('with %j, the nodes know of the archiver, the witness and what to restore', async (values, ...expected) => {
  const { variables } = (await podsOf(...values)).node
  expect(['ARCHIVE_LOG', 'WITNESS', 'RESTORE'].map((name) => variables[`INSI_BACKUP_${name}`])).toEqual(expected)
})

test.each([
  [CLAIM, true],
  [[...CLAIM, 'backup.restore=never'], true],
  [[...S3, 'backup.restore=never'], true],
  [[...CLAIM, 'backup.restore=latest'], false],
  [S3, false],
  [['backup.restore=never'], false],
])('with %j, the nodes are told of backups that they cannot read: %s', async (values, isTold) => {
  expect('INSI_BACKUP_CHECKED_BY' in (await podsOf(...values)).node.variables).toBe(isTold)
})

test('the nodes can write to the claim', async () => {
  const { node } = await podsOf(...CLAIM, 'backup.restore=latest')
  expect(node.mounts).toContainEqual({ name: 'backup-location', mountPath: '/run/insi/backups' })
})

test('the verification tries the restore that the nodes would do', async () => {
  const { job } = await podsOf(...S3, 'backup.restoreCluster=0ea3')
  expect(job.variables).toMatchObject({ INSI_BACKUP_DRILL: '1', INSI_BACKUP_RESTORE_CLUSTER: '0ea3' })
})

test('every pod has the key and the credentials as files, and later sources win', async () => {
  const pods = await podsOf(
    ...S3,
    'backup.encryption.existingSecret=age',
    FROM_SECRET,
    'backup.envFrom[1].configMapRef.name=place,backup.envFrom[1].configMapRef.optional=true',
    'backup.envFrom[2].secretRef.name=other,backup.envFrom[2].prefix=OTHER_',
    'backup.env[0].name=AWS_REGION,backup.env[0].valueFrom.configMapKeyRef.name=aws',
    'backup.env[0].valueFrom.configMapKeyRef.key=region',
  )
  for (const { files, mounts, variables } of Object.values(pods)) {
    expect(variables['INSI_BACKUP_ENV_DIR']).toBe('/run/insi/backup-env')
    expect(mounts).toContainEqual({ name: 'backup-env', mountPath: '/run/insi/backup-env', readOnly: true })
    expect(files?.sources).toEqual([
      WHOLE_SECRET,
      { configMap: { name: 'place', optional: true } },
      { configMap: { name: 'aws', items: [{ key: 'region', path: 'AWS_REGION' }] } },
      { secret: { name: 'age', items: [{ key: 'key', path: 'INSI_BACKUP_KEY' }] } },
    ])
  }
})

test('a literal still wins over envFrom, and for the nodes, pod.env over backup.env', async () => {
  const { archiver, node } = await podsOf(
    ...S3,
    FROM_SECRET,
    'backup.env[0].name=AWS_REGION,backup.env[0].value=near',
    'pod.env[0].name=AWS_REGION,pod.env[0].value=far',
  )
  expect(archiver.annotations).toEqual({ 'env.insi.io/AWS_REGION': 'near' })
  expect(node.annotations).toEqual({ 'env.insi.io/AWS_REGION': 'far' })
  const item = { path: 'AWS_REGION', fieldRef: { fieldPath: "metadata.annotations['env.insi.io/AWS_REGION']" } }
  expect(node.files?.sources).toEqual([WHOLE_SECRET, { downwardAPI: { items: [item] } }])
})

test.each([
  'backup.env[0].name=AWS_SECRET_ACCESS_KEY,backup.env[0].value=private',
  'backup.env[0].name=HTTPS_PROXY,backup.env[0].value=http://user:private@proxy:3128',
  'backup.env[0].name=AWS_ENDPOINT_URL_S3,backup.env[0].value=http://$(HOST)',
  'backup.env[0].name=AWS_ROLE_SESSION_NAME,backup.env[0].valueFrom.fieldRef.fieldPath=metadata.name',
  'backup.envFrom[1].secretRef.name=other,backup.envFrom[1].prefix=AWS_',
])('envFrom is not read again if it could override %s', async (value) => {
  for (const { annotations, files, variables } of Object.values(await podsOf(...S3, FROM_SECRET, value)))
    expect([annotations, files, variables['INSI_BACKUP_ENV_DIR']]).toEqual([undefined, undefined, undefined])
})

test.each([
  ['existingSecret', 'secret'],
  ['existingConfigMap', 'configMap'],
])('every pod trusts the certificates in backup.caBundle.%s', async (value, kind) => {
  const pods = await podsOf(...S3, `backup.caBundle.${value}=company`, 'backup.caBundle.key=root.pem')
  for (const { certificates, mounts, variables } of Object.values(pods)) {
    expect(variables['AWS_CA_BUNDLE']).toBe('/run/insi/backup-ca/ca.crt')
    expect(mounts).toContainEqual({ name: 'backup-ca', mountPath: '/run/insi/backup-ca', readOnly: true })
    expect(certificates).toEqual([{ [kind]: { name: 'company', items: [{ key: 'root.pem', path: 'ca.crt' }] } }])
  }
})

test('the certificates come from one place', async () => {
  const both = podsOf(...S3, 'backup.caBundle.existingSecret=one', 'backup.caBundle.existingConfigMap=other')
  await expect(both).rejects.toThrow('set only one of them')
})

test('the certificates and a proxy in the values win over envFrom', async () => {
  const proxy = 'backup.env[0].name=https_proxy,backup.env[0].value=http://proxy:3128'
  const pods = await podsOf(...S3, FROM_SECRET, proxy, 'backup.caBundle.existingSecret=company')
  for (const { annotations, mounts } of Object.values(pods)) {
    expect(mounts?.map(({ name }) => name)).toEqual(expect.arrayContaining(['backup-env', 'backup-ca']))
    expect(annotations).toEqual({
      'env.insi.io/AWS_CA_BUNDLE': '/run/insi/backup-ca/ca.crt',
      'env.insi.io/https_proxy': 'http://proxy:3128',
    })
  }
})

test.each([
  [[], { 'app.kubernetes.io/component': 'server' }, [{}]],
  [
    ['networkPolicy.storage[0].ports[0].port=3128'],
    { 'app.kubernetes.io/component': 'server' },
    [{ ports: [{ port: 3128 }] }],
  ],
])('with %j, the pods with %j may connect to %j', async (values, matchLabels, egress) => {
  const objects = parseAllDocuments(await render([...S3, ...values]))
  const policy = objects.find((one) => one.getIn(['metadata', 'name']) === 'insi-restore')
  expect(policy?.toJS()).toMatchObject({ spec: { podSelector: { matchLabels }, egress } })
})
