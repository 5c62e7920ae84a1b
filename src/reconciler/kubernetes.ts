// The only module that imports the Kubernetes client library. The build bundles the library into it and removes the unused 90%.
export {
  ApiException,
  AppsV1Api,
  BatchV1Api,
  CoordinationV1Api,
  CoreV1Api,
  EventsV1Api,
  HttpMethod,
  KubeConfig,
  OpenidApi,
  PatchStrategy,
  ServerConfiguration,
  V1MicroTime,
  Watch,
  WellKnownApi,
  createConfiguration,
} from '@kubernetes/client-node'
export type { RequestContext, V1Lease, V1PersistentVolume, V1Pod, V1StatefulSet } from '@kubernetes/client-node'
