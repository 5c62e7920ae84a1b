// The exports of the insi-client package.
export { InsiClient, connect } from './client.ts'
export type { PingAnswer, Target } from './client.ts'
export { bytesOf } from './bytes.ts'
export type { EncodedValue, Value } from './bytes.ts'
export { optionsFromEnvironment } from './options.ts'
export { tokenFile } from './token-file.ts'
export { CLIENT_ERRORS, ClientError } from './errors.ts'
export type { ClientErrorCode, ErrorFacts } from './errors.ts'
export { InsiError } from '../base/errors.ts'
export type { ErrorCode } from '../contract/errors.ts'
export type {
  ApiKey,
  CallOptions,
  ClientOptions,
  EndpointOptions,
  PageOptions,
  ReadOptions,
  RetryPolicy,
} from './options.ts'
export type { Activity, ActivityOptions } from './activity.ts'
export type { ConnectedClient, HotKey, LongCollection, SlowCommand, SlowGroup } from '../contract/insight-routes.ts'
export type { ExportOptions } from './export.ts'
export type { KeysPage } from './key-pages.ts'
export type { KeyScope, KeyValueStore } from './key-values.ts'
export type { JsonEntry, JsonStore, JsonView, UpdateOptions } from './json-store.ts'
export type { Blobs, FileContent, UploadOptions, StoredFile } from './blobs.ts'
export type { FileBody } from './transport/transport.ts'
export type { RedisCommand, RedisOptions, RedisReply } from './redis.ts'
export type { Values } from './values.ts'
export type { Comparison, Operation, OperationResult, Transactions, TxnOutcome } from './transactions.ts'
export type { CasChange, EntriesPage, StoredEntry, StoredValue } from './stored-entry.ts'
export type { LiveOptions, StreamEntries } from './live-commands.ts'
export type { LiveView } from './live.ts'
export type { Lock, LockOptions } from './lock.ts'
export type { ResumingOptions } from './transport/resuming-stream.ts'
export type { FileChange, FileWatch, KeyChange, Watch, WatchFrame, WatchOptions } from './watch.ts'
export type { Events, InsiEvent, SubscribeOptions, Subscription, SubscriptionEnd } from './events.ts'
export type { Latency, Refusal, TenantReport } from '../contract/report-route.ts'
export type { Limits, UsageAndLimits } from '../contract/tenant-routes.ts'
export type { Aliases, CreatedEntity, EnsuredEntity, Entities, EntityDeclaration } from './tenants.ts'
export type {
  KeyInfo,
  KeyInfoPage,
  KeyListOptions,
  KeyOptions,
  KeyRules,
  TokenRules,
  Keys,
  NewKey,
  TokenOptions,
} from './keys.ts'
export type { Permission, GrantSpace as Space } from '../contract/grant.ts'
