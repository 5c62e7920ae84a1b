routes:
  value.get:
    path: /db/api/v1/get
    methods:
      - GET
      - POST
    listener: public
    API key: any
    permissions: read
    required fields: key
    fields:
      key: string
      meta: boolean
      db: integer
      key_encoding:
        - base64
        - escaped
    status: '200'
    response:
      data: string
      encoding?:
        - base64
      revision?: integer
      expires_at?: string or null
      ttl_ms?: integer or null
    errors:
      - KEY_NOT_FOUND
      - WRONG_TYPE
  value.iterate:
    path: /db/api/v1/iterate/prefix
    methods:
      - GET
      - POST
    listener: public
    API key: any
    permissions: read
    required fields: nothing
    fields:
      prefix: string
      after: string
      offset: integer
      limit: integer
      db: integer
      key_encoding:
        - base64
        - escaped
    defaults:
      offset: '0'
      limit: '100'
    status: '200'
    response:
      data: array of string or null
  value.entries:
    path: /db/api/v1/iterate/entries
    methods:
      - GET
      - POST
    listener: public
    API key: any
    permissions: read
    required fields: nothing
    fields:
      prefix: string
      after: string
      limit: integer
      reverse: boolean
      preview_bytes: integer
      preview_fields: integer
      db: integer
      key_encoding:
        - base64
        - escaped
    defaults:
      limit: '100'
    status: '200'
    response:
      entries:
        array of:
          key: string
          value: string
          encoding?:
            - base64
          type?: string
          revision: integer
          expires_at: string or null
          size_bytes?: integer
          members?: integer
          fields?:
            array of:
              name: string
              value: string
      next: string or null
      as_of: integer
  value.count:
    path: /db/api/v1/count
    methods:
      - GET
      - POST
    listener: public
    API key: any
    permissions: read
    required fields: nothing
    fields:
      prefix: string
      db: integer
      key_encoding:
        - base64
        - escaped
    status: '200'
    response:
      count: integer
  value.databases:
    path: /db/api/v1/databases
    methods:
      - GET
      - POST
    listener: public
    API key: any
    permissions: read
    required fields: nothing
    fields:
      prefix: string
      key_encoding:
        - base64
        - escaped
    status: '200'
    response:
      databases: array of integer
  value.groups:
    path: /db/api/v1/iterate/groups
    methods:
      - GET
      - POST
    listener: public
    API key: any
    permissions: read
    required fields: nothing
    fields:
      prefix: string
      after: string
      db: integer
      key_encoding:
        - base64
        - escaped
    status: '200'
    response:
      groups:
        array of:
          group: string
          keys: integer
          bytes: integer
      next: string or null
  value.set:
    path: /db/api/v1/set
    methods:
      - POST
    listener: public
    API key: any
    permissions: write
    required fields: key, value
    fields:
      key: string
      value: string
      encoding:
        - base64
      ttl_ms: integer
      db: integer
      key_encoding:
        - base64
        - escaped
      keep_ttl: boolean
    Idempotency-Key: accepted
    status: '200'
    header: X-Insi-Revision
    response: empty
    errors:
      - WRONG_TYPE
      - DISK_LIMIT_EXCEEDED
  value.setnx:
    path: /db/api/v1/setnx
    methods:
      - POST
    listener: public
    API key: any
    permissions: write
    required fields: key, value
    fields:
      key: string
      value: string
      encoding:
        - base64
      ttl_ms: integer
      db: integer
      key_encoding:
        - base64
        - escaped
    Idempotency-Key: accepted
    status: '200'
    header: X-Insi-Revision
    response: empty
    errors:
      - KEY_EXISTS
      - DISK_LIMIT_EXCEEDED
  value.cas:
    path: /db/api/v1/cas
    methods:
      - POST
    listener: public
    API key: any
    permissions: read, write
    required fields: key, new_value
    requires one of:
      - old_value
      - revision
    fields:
      key: string
      old_value: string
      revision: integer
      new_value: string
      encoding:
        - base64
      ttl_ms: integer
      db: integer
      key_encoding:
        - base64
        - escaped
      keep_ttl: boolean
    Idempotency-Key: accepted
    status: '200'
    header: X-Insi-Revision
    response: empty
    errors:
      - CAS_MISMATCH
      - CAS_KEY_MISSING
      - REVISION_MISMATCH
      - WRONG_TYPE
      - DISK_LIMIT_EXCEEDED
  value.getdel:
    path: /db/api/v1/getdel
    methods:
      - POST
    listener: public
    API key: any
    permissions: read, write
    required fields: key
    fields:
      key: string
      db: integer
      key_encoding:
        - base64
        - escaped
    Idempotency-Key: accepted
    status: '200'
    header: X-Insi-Revision
    response:
      data: string
      encoding?:
        - base64
    errors:
      - KEY_NOT_FOUND
      - WRONG_TYPE
  value.expire:
    path: /db/api/v1/expire
    methods:
      - POST
    listener: public
    API key: any
    permissions: write
    required fields: key, ttl_ms
    fields:
      key: string
      ttl_ms: integer or null
      db: integer
      key_encoding:
        - base64
        - escaped
    Idempotency-Key: accepted
    status: '200'
    header: X-Insi-Revision
    response: empty
    errors:
      - KEY_NOT_FOUND
  value.delete:
    path: /db/api/v1/delete
    methods:
      - POST
    listener: public
    API key: any
    permissions: write
    required fields: key
    fields:
      key: string
      db: integer
      key_encoding:
        - base64
        - escaped
      value: string
      revision: integer
      encoding:
        - base64
    Idempotency-Key: accepted
    status: '200'
    header: X-Insi-Revision
    response: empty
    errors:
      - CAS_MISMATCH
      - REVISION_MISMATCH
      - WRONG_TYPE
  value.deleteRange:
    path: /db/api/v1/delete/range
    methods:
      - POST
    listener: public
    API key: any
    permissions: write
    required fields: prefix
    fields:
      prefix: string
      all: boolean
      db: integer
      key_encoding:
        - base64
        - escaped
    Idempotency-Key: accepted
    status: '200'
    header: X-Insi-Revision
    response:
      removed: integer
      done: boolean
    errors:
      - FLUSH_PROTECTED
  value.watch:
    path: /db/api/v1/watch
    methods:
      - GET
    listener: public
    API key: any
    permissions: read
    required fields: nothing
    fields:
      prefix: string
      since: integer
      db: integer
      key_encoding:
        - base64
        - escaped
    status: '101'
    response: not JSON
    errors:
      - WATCH_TOO_OLD
      - UPGRADE_REQUIRED
      - ORIGIN_NOT_ALLOWED
      - TOO_MANY_CONNECTIONS
  value.bump:
    path: /db/api/v1/bump
    methods:
      - POST
    listener: public
    API key: any
    permissions: read, write
    required fields: key, value
    fields:
      key: string
      value: string
      min: integer or null
      db: integer
      key_encoding:
        - base64
        - escaped
      ttl_ms: integer
    Idempotency-Key: accepted
    status: '200'
    header: X-Insi-Revision
    response:
      data: string
      warning?: string
    errors:
      - NOT_AN_INTEGER
      - INVALID_INCREMENT
      - INTEGER_OVERFLOW
      - WRONG_TYPE
      - DISK_LIMIT_EXCEEDED
  cache.get:
    path: /db/api/v1/cache/get
    methods:
      - GET
      - POST
    listener: public
    API key: any
    permissions: read
    required fields: key
    fields:
      key: string
      meta: boolean
      db: integer
      key_encoding:
        - base64
        - escaped
    status: '200'
    response:
      data: string
      encoding?:
        - base64
      revision?: integer
      expires_at?: string or null
      ttl_ms?: integer or null
    errors:
      - KEY_NOT_FOUND
      - WRONG_TYPE
  cache.iterate:
    path: /db/api/v1/cache/iterate/prefix
    methods:
      - GET
      - POST
    listener: public
    API key: any
    permissions: read
    required fields: nothing
    fields:
      prefix: string
      after: string
      offset: integer
      limit: integer
      db: integer
      key_encoding:
        - base64
        - escaped
    defaults:
      offset: '0'
      limit: '100'
    status: '200'
    response: array of string or null
  cache.entries:
    path: /db/api/v1/cache/iterate/entries
    methods:
      - GET
      - POST
    listener: public
    API key: any
    permissions: read
    required fields: nothing
    fields:
      prefix: string
      after: string
      limit: integer
      reverse: boolean
      preview_bytes: integer
      preview_fields: integer
      db: integer
      key_encoding:
        - base64
        - escaped
    defaults:
      limit: '100'
    status: '200'
    response:
      entries:
        array of:
          key: string
          value: string
          encoding?:
            - base64
          type?: string
          revision: integer
          expires_at: string or null
          size_bytes?: integer
          members?: integer
          fields?:
            array of:
              name: string
              value: string
      next: string or null
      as_of: integer
  cache.count:
    path: /db/api/v1/cache/count
    methods:
      - GET
      - POST
    listener: public
    API key: any
    permissions: read
    required fields: nothing
    fields:
      prefix: string
      db: integer
      key_encoding:
        - base64
        - escaped
    status: '200'
    response:
      count: integer
  cache.databases:
    path: /db/api/v1/cache/databases
    methods:
      - GET
      - POST
    listener: public
    API key: any
    permissions: read
    required fields: nothing
    fields:
      prefix: string
      key_encoding:
        - base64
        - escaped
    status: '200'
    response:
      databases: array of integer
  cache.groups:
    path: /db/api/v1/cache/iterate/groups
    methods:
      - GET
      - POST
    listener: public
    API key: any
    permissions: read
    required fields: nothing
    fields:
      prefix: string
      after: string
      db: integer
      key_encoding:
        - base64
        - escaped
    status: '200'
    response:
      groups:
        array of:
          group: string
          keys: integer
          bytes: integer
      next: string or null
  cache.set:
    path: /db/api/v1/cache/set
    methods:
      - POST
    listener: public
    API key: any
    permissions: write
    required fields: key, value
    fields:
      key: string
      value: string
      encoding:
        - base64
      ttl_ms: integer
      db: integer
      key_encoding:
        - base64
        - escaped
      keep_ttl: boolean
    Idempotency-Key: accepted
    status: '200'
    header: X-Insi-Revision
    response: empty
    errors:
      - WRONG_TYPE
      - MEMORY_LIMIT_EXCEEDED
  cache.setnx:
    path: /db/api/v1/cache/setnx
    methods:
      - POST
    listener: public
    API key: any
    permissions: write
    required fields: key, value
    fields:
      key: string
      value: string
      encoding:
        - base64
      ttl_ms: integer
      db: integer
      key_encoding:
        - base64
        - escaped
    Idempotency-Key: accepted
    status: '200'
    header: X-Insi-Revision
    response: empty
    errors:
      - KEY_EXISTS
      - MEMORY_LIMIT_EXCEEDED
  cache.cas:
    path: /db/api/v1/cache/cas
    methods:
      - POST
    listener: public
    API key: any
    permissions: read, write
    required fields: key, new_value
    requires one of:
      - old_value
      - revision
    fields:
      key: string
      old_value: string
      revision: integer
      new_value: string
      encoding:
        - base64
      ttl_ms: integer
      db: integer
      key_encoding:
        - base64
        - escaped
      keep_ttl: boolean
    Idempotency-Key: accepted
    status: '200'
    header: X-Insi-Revision
    response: empty
    errors:
      - CAS_MISMATCH
      - CAS_KEY_MISSING
      - REVISION_MISMATCH
      - WRONG_TYPE
      - MEMORY_LIMIT_EXCEEDED
  cache.getdel:
    path: /db/api/v1/cache/getdel
    methods:
      - POST
    listener: public
    API key: any
    permissions: read, write
    required fields: key
    fields:
      key: string
      db: integer
      key_encoding:
        - base64
        - escaped
    Idempotency-Key: accepted
    status: '200'
    header: X-Insi-Revision
    response:
      data: string
      encoding?:
        - base64
    errors:
      - KEY_NOT_FOUND
      - WRONG_TYPE
  cache.expire:
    path: /db/api/v1/cache/expire
    methods:
      - POST
    listener: public
    API key: any
    permissions: write
    required fields: key, ttl_ms
    fields:
      key: string
      ttl_ms: integer or null
      db: integer
      key_encoding:
        - base64
        - escaped
    Idempotency-Key: accepted
    status: '200'
    header: X-Insi-Revision
    response: empty
    errors:
      - KEY_NOT_FOUND
  cache.delete:
    path: /db/api/v1/cache/delete
    methods:
      - POST
    listener: public
    API key: any
    permissions: write
    required fields: key
    fields:
      key: string
      db: integer
      key_encoding:
        - base64
        - escaped
      value: string
      revision: integer
      encoding:
        - base64
    Idempotency-Key: accepted
    status: '200'
    header: X-Insi-Revision
    response: empty
    errors:
      - CAS_MISMATCH
      - REVISION_MISMATCH
      - WRONG_TYPE
  cache.deleteRange:
    path: /db/api/v1/cache/delete/range
    methods:
      - POST
    listener: public
    API key: any
    permissions: write
    required fields: prefix
    fields:
      prefix: string
      all: boolean
      db: integer
      key_encoding:
        - base64
        - escaped
    Idempotency-Key: accepted
    status: '200'
    header: X-Insi-Revision
    response:
      removed: integer
      done: boolean
  cache.watch:
    path: /db/api/v1/cache/watch
    methods:
      - GET
    listener: public
    API key: any
    permissions: read
    required fields: nothing
    fields:
      prefix: string
      since: integer
      db: integer
      key_encoding:
        - base64
        - escaped
    status: '101'
    response: not JSON
    errors:
      - WATCH_TOO_OLD
      - UPGRADE_REQUIRED
      - ORIGIN_NOT_ALLOWED
      - TOO_MANY_CONNECTIONS
  blob.set:
    path: /db/api/v1/blob/set
    methods:
      - POST
      - PUT
    listener: public
    API key: any
    permissions: write
    required fields: nothing
    fields:
      key: string
      overwrite: boolean
      content_type: string
      content_disposition: string
      cache_control: string
      content_language: string
    Idempotency-Key: accepted
    status: '200'
    header: X-Insi-Revision
    response: empty
    errors:
      - INVALID_UPLOAD
      - INVALID_CHECKSUM
      - BLOB_EXISTS
      - BLOB_CHANGED
      - BLOB_JUST_DELETED
      - DISK_LIMIT_EXCEEDED
      - DISK_FULL
      - UPLOAD_EXPIRED
  blob.get:
    path: /db/api/v1/blob/get
    methods:
      - GET
      - POST
    listener: public
    API key: any
    permissions: read
    required fields: key
    fields:
      key: string
      download: boolean
      filename: string
    status: '200'
    response: not JSON
    errors:
      - KEY_NOT_FOUND
      - RANGE_NOT_SATISFIABLE
      - BLOB_UNAVAILABLE
  blob.append:
    path: /db/api/v1/blob/append
    methods:
      - POST
      - PUT
    listener: public
    API key: any
    permissions: write
    required fields: upload, key, offset, size
    fields:
      upload: string
      key: string
      offset: integer
      size: integer
      overwrite: boolean
      content_type: string
      content_disposition: string
      cache_control: string
      content_language: string
    status: '200'
    response:
      received_bytes: integer
    errors:
      - INVALID_UPLOAD
      - INVALID_CHECKSUM
      - UPLOAD_CONFLICT
      - BLOB_EXISTS
      - BLOB_CHANGED
      - BLOB_JUST_DELETED
      - DISK_LIMIT_EXCEEDED
      - DISK_FULL
      - UPLOAD_EXPIRED
  blob.received:
    path: /db/api/v1/blob/received
    methods:
      - GET
      - POST
    listener: public
    API key: any
    permissions: write
    required fields: key, upload
    fields:
      key: string
      upload: string
      size: integer
      overwrite: boolean
    status: '200'
    response:
      received_bytes: integer
    errors:
      - BLOB_EXISTS
      - BLOB_JUST_DELETED
      - DISK_LIMIT_EXCEEDED
      - DISK_FULL
  blob.commit:
    path: /db/api/v1/blob/commit
    methods:
      - POST
    listener: public
    API key: any
    permissions: write
    required fields: key, upload
    fields:
      key: string
      upload: string
      overwrite: boolean
    Idempotency-Key: accepted
    status: '200'
    header: X-Insi-Revision
    response: empty
    errors:
      - UPLOAD_INCOMPLETE
      - INVALID_CHECKSUM
      - UPLOAD_CONFLICT
      - BLOB_EXISTS
      - BLOB_CHANGED
      - BLOB_JUST_DELETED
      - DISK_LIMIT_EXCEEDED
      - DISK_FULL
      - UPLOAD_EXPIRED
  blob.uploads:
    path: /db/api/v1/blob/uploads
    methods:
      - GET
      - POST
    listener: public
    API key: any
    permissions: write
    required fields: nothing
    fields:
      prefix: string
    status: '200'
    response:
      uploads:
        array of:
          key: string
          upload: string
          received_bytes: integer
          size: integer
  blob.cancel:
    path: /db/api/v1/blob/cancel
    methods:
      - POST
    listener: public
    API key: any
    permissions: write
    required fields: key
    fields:
      key: string
      upload: string
    status: '200'
    response: empty
    errors:
      - KEY_NOT_FOUND
  blob.copy:
    path: /db/api/v1/blob/copy
    methods:
      - POST
    listener: public
    API key: any
    permissions: read, write
    required fields: key, target
    fields:
      key: string
      target: string
      overwrite: boolean
      content_type: string
      content_disposition: string
      cache_control: string
      content_language: string
    Idempotency-Key: accepted
    status: '200'
    header: X-Insi-Revision
    response: empty
    errors:
      - KEY_NOT_FOUND
      - BLOB_UNAVAILABLE
      - BLOB_EXISTS
      - BLOB_CHANGED
      - BLOB_JUST_DELETED
      - DISK_LIMIT_EXCEEDED
      - DISK_FULL
      - UPLOAD_EXPIRED
  blob.move:
    path: /db/api/v1/blob/move
    methods:
      - POST
    listener: public
    API key: any
    permissions: read, write
    required fields: key, target
    fields:
      key: string
      target: string
      overwrite: boolean
    Idempotency-Key: accepted
    status: '200'
    header: X-Insi-Revision
    response: empty
    errors:
      - KEY_NOT_FOUND
      - BLOB_EXISTS
      - BLOB_CHANGED
      - DISK_LIMIT_EXCEEDED
      - DISK_FULL
  blob.delete:
    path: /db/api/v1/blob/delete
    methods:
      - POST
    listener: public
    API key: any
    permissions: write
    required fields: key
    fields:
      key: string
    Idempotency-Key: accepted
    status: '202'
    header: X-Insi-Revision
    response: empty
    errors:
      - KEY_NOT_FOUND
  blob.deleteRange:
    path: /db/api/v1/blob/delete/range
    methods:
      - POST
    listener: public
    API key: any
    permissions: write
    required fields: prefix
    fields:
      prefix: string
      all: boolean
    Idempotency-Key: accepted
    status: '200'
    header: X-Insi-Revision
    response:
      removed: integer
      done: boolean
    errors:
      - FLUSH_PROTECTED
  blob.iterate:
    path: /db/api/v1/blob/iterate/prefix
    methods:
      - GET
      - POST
    listener: public
    API key: any
    permissions: read
    required fields: nothing
    fields:
      prefix: string
      after: string
      offset: integer
      limit: integer
    defaults:
      offset: '0'
      limit: '100'
    status: '200'
    response:
      data: array of string
  blob.entries:
    path: /db/api/v1/blob/iterate/entries
    methods:
      - GET
      - POST
    listener: public
    API key: any
    permissions: read
    required fields: nothing
    fields:
      prefix: string
      after: string
      limit: integer
    defaults:
      limit: '100'
    status: '200'
    response:
      blobs:
        array of:
          key: string
          size: integer
          type: string
          uploaded_at: string
      next: string or null
  blob.groups:
    path: /db/api/v1/blob/iterate/groups
    methods:
      - GET
      - POST
    listener: public
    API key: any
    permissions: read
    required fields: nothing
    fields:
      prefix: string
      after: string
    status: '200'
    response:
      groups:
        array of:
          group: string
          keys: integer
          bytes: integer
      next: string or null
  blob.watch:
    path: /db/api/v1/blob/watch
    methods:
      - GET
    listener: public
    API key: any
    permissions: read
    required fields: nothing
    fields:
      prefix: string
      since: integer
    status: '101'
    response: not JSON
    errors:
      - WATCH_TOO_OLD
      - UPGRADE_REQUIRED
      - ORIGIN_NOT_ALLOWED
      - TOO_MANY_CONNECTIONS
  batch:
    path: /db/api/v1/batch
    methods:
      - POST
    listener: public
    API key: any
    permissions: none
    required fields: operations
    fields:
      operations:
        set:
          permissions: write
          required fields: key, value
          fields:
            space:
              - value
              - cache
            key: string
            value: string
            encoding:
              - base64
            ttl_ms: integer
            db: integer
            key_encoding:
              - base64
              - escaped
            keep_ttl: boolean
        setnx:
          permissions: write
          required fields: key, value
          fields:
            space:
              - value
              - cache
            key: string
            value: string
            encoding:
              - base64
            ttl_ms: integer
            db: integer
            key_encoding:
              - base64
              - escaped
        cas:
          permissions: read, write
          required fields: key, new_value
          requires one of:
            - old_value
            - revision
          fields:
            space:
              - value
              - cache
            key: string
            old_value: string
            revision: integer
            new_value: string
            encoding:
              - base64
            ttl_ms: integer
            db: integer
            key_encoding:
              - base64
              - escaped
            keep_ttl: boolean
        bump:
          permissions: read, write
          required fields: key, value
          fields:
            space:
              - value
              - cache
            key: string
            value: string
            min: integer or null
            db: integer
            key_encoding:
              - base64
              - escaped
            ttl_ms: integer
        expire:
          permissions: write
          required fields: key, ttl_ms
          fields:
            space:
              - value
              - cache
            key: string
            ttl_ms: integer or null
            db: integer
            key_encoding:
              - base64
              - escaped
        get:
          permissions: read
          required fields: key
          fields:
            space:
              - value
              - cache
            key: string
            db: integer
            key_encoding:
              - base64
              - escaped
        delete:
          permissions: write
          required fields: key
          fields:
            space:
              - value
              - cache
            key: string
            db: integer
            key_encoding:
              - base64
              - escaped
        publish:
          permissions: publish
          required fields: nothing
          fields:
            topic: string
            topic_encoding:
              - base64
            data: any JSON
          defaults:
            data: 'null'
    Idempotency-Key: accepted
    status: '200'
    response:
      results:
        array of:
          ok: boolean
          revision?: integer
          data?: string
          encoding?:
            - base64
          event_id?: integer
          error_type?: string
          message?: string
          hint?: string
          current?: integer
          limit?: integer
    errors:
      - READ_TIMEOUT
      - NODE_QUARANTINED
      - REPLY_NOT_REMEMBERED
  txn:
    path: /db/api/v1/txn
    methods:
      - POST
    listener: public
    API key: any
    permissions: none
    required fields: nothing
    fields:
      compare:
        exists:
          permissions: read
          required fields: key
          fields:
            space:
              - value
              - cache
            key: string
            db: integer
            key_encoding:
              - base64
              - escaped
        missing:
          permissions: read
          required fields: key
          fields:
            space:
              - value
              - cache
            key: string
            db: integer
            key_encoding:
              - base64
              - escaped
        value:
          permissions: read
          required fields: key, value
          fields:
            space:
              - value
              - cache
            key: string
            value: string
            encoding:
              - base64
            db: integer
            key_encoding:
              - base64
              - escaped
        revision:
          permissions: read
          required fields: key, revision
          fields:
            space:
              - value
              - cache
            key: string
            revision: integer
            db: integer
            key_encoding:
              - base64
              - escaped
        less:
          permissions: read
          required fields: key, value
          fields:
            space:
              - value
              - cache
            key: string
            value: string
            db: integer
            key_encoding:
              - base64
              - escaped
        greater:
          permissions: read
          required fields: key, value
          fields:
            space:
              - value
              - cache
            key: string
            value: string
            db: integer
            key_encoding:
              - base64
              - escaped
      then:
        set:
          permissions: write
          required fields: key, value
          fields:
            space:
              - value
              - cache
            key: string
            value: string
            encoding:
              - base64
            ttl_ms: integer
            db: integer
            key_encoding:
              - base64
              - escaped
            keep_ttl: boolean
        setnx:
          permissions: write
          required fields: key, value
          fields:
            space:
              - value
              - cache
            key: string
            value: string
            encoding:
              - base64
            ttl_ms: integer
            db: integer
            key_encoding:
              - base64
              - escaped
        cas:
          permissions: read, write
          required fields: key, new_value
          requires one of:
            - old_value
            - revision
          fields:
            space:
              - value
              - cache
            key: string
            old_value: string
            revision: integer
            new_value: string
            encoding:
              - base64
            ttl_ms: integer
            db: integer
            key_encoding:
              - base64
              - escaped
            keep_ttl: boolean
        bump:
          permissions: read, write
          required fields: key, value
          fields:
            space:
              - value
              - cache
            key: string
            value: string
            min: integer or null
            db: integer
            key_encoding:
              - base64
              - escaped
            ttl_ms: integer
        expire:
          permissions: write
          required fields: key, ttl_ms
          fields:
            space:
              - value
              - cache
            key: string
            ttl_ms: integer or null
            db: integer
            key_encoding:
              - base64
              - escaped
        get:
          permissions: read
          required fields: key
          fields:
            space:
              - value
              - cache
            key: string
            db: integer
            key_encoding:
              - base64
              - escaped
        delete:
          permissions: write
          required fields: key
          fields:
            space:
              - value
              - cache
            key: string
            db: integer
            key_encoding:
              - base64
              - escaped
        publish:
          permissions: publish
          required fields: nothing
          fields:
            topic: string
            topic_encoding:
              - base64
            data: any JSON
          defaults:
            data: 'null'
      else:
        set:
          permissions: write
          required fields: key, value
          fields:
            space:
              - value
              - cache
            key: string
            value: string
            encoding:
              - base64
            ttl_ms: integer
            db: integer
            key_encoding:
              - base64
              - escaped
            keep_ttl: boolean
        setnx:
          permissions: write
          required fields: key, value
          fields:
            space:
              - value
              - cache
            key: string
            value: string
            encoding:
              - base64
            ttl_ms: integer
            db: integer
            key_encoding:
              - base64
              - escaped
        cas:
          permissions: read, write
          required fields: key, new_value
          requires one of:
            - old_value
            - revision
          fields:
            space:
              - value
              - cache
            key: string
            old_value: string
            revision: integer
            new_value: string
            encoding:
              - base64
            ttl_ms: integer
            db: integer
            key_encoding:
              - base64
              - escaped
            keep_ttl: boolean
        bump:
          permissions: read, write
          required fields: key, value
          fields:
            space:
              - value
              - cache
            key: string
            value: string
            min: integer or null
            db: integer
            key_encoding:
              - base64
              - escaped
            ttl_ms: integer
        expire:
          permissions: write
          required fields: key, ttl_ms
          fields:
            space:
              - value
              - cache
            key: string
            ttl_ms: integer or null
            db: integer
            key_encoding:
              - base64
              - escaped
        get:
          permissions: read
          required fields: key
          fields:
            space:
              - value
              - cache
            key: string
            db: integer
            key_encoding:
              - base64
              - escaped
        delete:
          permissions: write
          required fields: key
          fields:
            space:
              - value
              - cache
            key: string
            db: integer
            key_encoding:
              - base64
              - escaped
        publish:
          permissions: publish
          required fields: nothing
          fields:
            topic: string
            topic_encoding:
              - base64
            data: any JSON
          defaults:
            data: 'null'
    Idempotency-Key: accepted
    status: '200'
    response:
      succeeded: boolean
      revision: integer
      results:
        array of:
          ok: boolean
          revision?: integer
          data?: string
          encoding?:
            - base64
          event_id?: integer
          error_type?: string
          message?: string
          hint?: string
          current?: integer
          limit?: integer
    errors:
      - KEY_NOT_FOUND
      - KEY_EXISTS
      - CAS_MISMATCH
      - CAS_KEY_MISSING
      - REVISION_MISMATCH
      - NOT_AN_INTEGER
      - INVALID_INCREMENT
      - INTEGER_OVERFLOW
      - TOO_MUCH_STORED_DATA
      - INVALID_TOPIC
      - DISK_LIMIT_EXCEEDED
      - MEMORY_LIMIT_EXCEEDED
      - EVENTS_LIMIT_EXCEEDED
      - REPLY_NOT_REMEMBERED
  export:
    path: /db/api/v1/export
    methods:
      - GET
      - POST
    listener: public
    API key: any
    permissions: read
    required fields: nothing
    fields:
      prefix: string
      key: string
      spaces: string
      db: integer
      key_encoding:
        - base64
        - escaped
    status: '200'
    response: not JSON
    errors:
      - VALUE_LOST
      - BLOB_UNAVAILABLE
      - DISK_FULL
      - NODE_STOPPING
      - NODE_QUARANTINED
  redis.command:
    path: /
    methods:
      - POST
    listener: public
    API key: any
    permissions: none
    required fields: nothing
    Idempotency-Key: accepted
    status: '200'
    response: any JSON
    errors:
      - INVALID_JSON
      - INVALID_FIELD
      - BODY_TOO_LARGE
      - COMMAND_FAILED
      - IDEMPOTENCY_KEY_UNSUPPORTED
      - REPLY_NOT_REMEMBERED
  redis.pipeline:
    path: /pipeline
    methods:
      - POST
    listener: public
    API key: any
    permissions: none
    required fields: nothing
    status: '200'
    response: any JSON
    errors:
      - INVALID_JSON
      - INVALID_FIELD
      - BODY_TOO_LARGE
      - COMMAND_FAILED
      - IDEMPOTENCY_KEY_UNSUPPORTED
  redis.transaction:
    path: /multi-exec
    methods:
      - POST
    listener: public
    API key: any
    permissions: none
    required fields: nothing
    Idempotency-Key: accepted
    status: '200'
    response: any JSON
    errors:
      - INVALID_JSON
      - INVALID_FIELD
      - BODY_TOO_LARGE
      - COMMAND_FAILED
      - IDEMPOTENCY_KEY_UNSUPPORTED
      - REPLY_NOT_REMEMBERED
  redis.live:
    path: /db/api/v1/redis/live
    methods:
      - GET
    listener: public
    API key: any
    permissions: read
    required fields: command
    fields:
      command: string
      db: integer
      raw: boolean
      since: string
    defaults:
      db: '0'
    status: '101'
    response: not JSON
    errors:
      - COMMAND_FAILED
      - UPGRADE_REQUIRED
      - ORIGIN_NOT_ALLOWED
      - SUBSCRIBER_LIMIT_EXCEEDED
      - TOO_MANY_CONNECTIONS
  event.publish:
    path: /db/api/v1/events
    methods:
      - POST
    listener: public
    API key: any
    permissions: publish
    required fields: nothing
    fields:
      topic: string
      topic_encoding:
        - base64
      data: any JSON
    defaults:
      data: 'null'
    Idempotency-Key: accepted
    status: '200'
    header: X-Insi-Event-Id
    response: empty
    errors:
      - INVALID_TOPIC
      - VALUE_TOO_LARGE
      - EVENTS_LIMIT_EXCEEDED
  event.subscribe:
    path: /db/api/v1/events/subscribe
    methods:
      - GET
    listener: public
    API key: any
    permissions: subscribe
    required fields: topic
    fields:
      topic: string
      topic_encoding:
        - base64
      since: integer
    status: '101'
    response: not JSON
    errors:
      - INVALID_TOPIC
      - UPGRADE_REQUIRED
      - ORIGIN_NOT_ALLOWED
      - SUBSCRIBER_LIMIT_EXCEEDED
      - TOO_MANY_CONNECTIONS
  event.purge:
    path: /db/api/v1/events/purge
    methods:
      - POST
      - DELETE
    listener: public
    API key: any
    permissions: manage
    required fields: nothing
    status: '200'
    response:
      success: boolean
      key_uuid: string
      disconnected_sessions: integer
  event.shake:
    path: /db/api/v1/events/shake
    methods:
      - POST
      - DELETE
    listener: public
    API key: any
    permissions: manage
    required fields: nothing
    Idempotency-Key: accepted
    status: '200'
    response:
      success: boolean
      disconnected_sessions: integer
  activity.collections:
    path: /db/api/v1/activity/collections
    methods:
      - GET
      - POST
    listener: public
    API key: any
    permissions: read
    required fields: nothing
    fields:
      limit: integer
    defaults:
      limit: and
    status: '200'
    response:
      collections:
        array of:
          key: string
          key_encoding?:
            - base64
          space:
            - value
            - cache
          db: integer
          type:
            - list
            - zset
            - stream
          members: integer
          growth_per_minute: integer or null
          growing: boolean
          consumed: boolean
          groups:
            array of:
              name: string
              lag: integer
              pending: integer
              consumers: integer
          group_count: integer
  activity.clients:
    path: /db/api/v1/activity/clients
    methods:
      - GET
      - POST
    listener: public
    API key: any
    permissions: read
    required fields: nothing
    fields:
      limit: integer
    defaults:
      limit: '100'
    status: '200'
    response:
      clients:
        array of:
          node: string
          id: integer
          protocol:
            - redis
            - http
            - websocket
          address: string
          name: string
          account?: string
          library: string
          db: integer or null
          age_seconds: integer
          idle_seconds: integer
          last_command: string
          state:
            - ready
            - blocked
            - subscribed
            - watching
            - transaction
            - monitoring
      count: integer
      silent_nodes: array of string
  activity.slow:
    path: /db/api/v1/activity/slow
    methods:
      - GET
      - POST
    listener: public
    API key: any
    permissions: read
    required fields: nothing
    fields:
      limit: integer
    defaults:
      limit: '100'
    status: '200'
    response:
      commands:
        array of:
          node: string
          time_ms: integer
          duration_ms: number
          running_ms: number
          command: string
          key: string or null
          key_encoding?:
            - base64
          space:
            null or:
              - value
              - cache
          db: integer or null
          script: string or null
          script_name: string or null
          address: string
          client_name: string
      groups:
        array of:
          count: integer
          total_running_ms: number
          longest_running_ms: number
          longest_waiting_ms: number
          example:
            node: string
            time_ms: integer
            duration_ms: number
            running_ms: number
            command: string
            key: string or null
            key_encoding?:
              - base64
            space:
              null or:
                - value
                - cache
            db: integer or null
            script: string or null
            script_name: string or null
            address: string
            client_name: string
      silent_nodes: array of string
  activity.hotKeys:
    path: /db/api/v1/activity/hot-keys
    methods:
      - GET
      - POST
    listener: public
    API key: any
    permissions: read
    required fields: nothing
    fields:
      limit: integer
    defaults:
      limit: '100'
    status: '200'
    response:
      keys:
        array of:
          key: string
          key_encoding?:
            - base64
          space:
            - value
            - cache
          db: integer
          reads_per_second: number
          writes_per_second: number
      window_seconds: integer
      silent_nodes: array of string
  activity.monitor:
    path: /db/api/v1/activity/monitor
    methods:
      - GET
    listener: public
    API key: any
    permissions: read
    required fields: nothing
    status: '200'
    response: not JSON
    errors:
      - INVALID_PARAMETER
      - COMMAND_FAILED
  ping:
    path: /db/api/v1/ping
    methods:
      - GET
      - POST
    listener: public
    API key: any
    permissions: none
    required fields: nothing
    status: '200'
    response:
      entity: string
      leader: string
      node-badge-id: string
      status:
        - ok
      uptime: string
  limits:
    path: /db/api/v1/limits
    methods:
      - GET
      - POST
    listener: public
    API key: any
    permissions: none
    required fields: nothing
    fields:
      report: boolean
    status: '200'
    response:
      usage:
        bytes_on_disk: integer
        bytes_in_memory: integer
        events_emitted: integer
        subscribers: integer
        api_keys?: integer
      max_limits:
        bytes_on_disk?: integer
        bytes_in_memory?: integer
        events_emitted?: integer
        subscribers?: integer
        api_keys?: integer
        rate_per_second_data_limit?: integer
        rate_per_second_event_limit?: integer
      report?:
        rates:
          data_requests_per_second: number
          event_requests_per_second: number
          key:
            null or:
              requests_per_second: number
              limit: integer
        latency:
          requests: integer
          p50:
            null or:
              duration_ms: number
              own_ms: number
              cluster_ms: number
          p99:
            null or:
              duration_ms: number
              own_ms: number
              cluster_ms: number
        slow:
          array of:
            count: integer
            total_running_ms: number
            longest_running_ms: number
            longest_waiting_ms: number
            example:
              node: string
              time_ms: integer
              duration_ms: number
              running_ms: number
              command: string
              key: string or null
              key_encoding?:
                - base64
              space:
                null or:
                  - value
                  - cache
              db: integer or null
              script: string or null
              script_name: string or null
              address: string
              client_name: string
        refusals:
          array of:
            reason:
              - disk
              - memory
              - events
              - subscribers
              - size
              - time
              - flush
              - permission
              - rate
              - protocol
              - capacity
              - keys
            cause: string
            limit: string or null
            count: integer
            last_at: string
            last_request: string
            hint: string
        since: string
        partial_nodes:
          array of:
            node: string
            since: string
        silent_nodes: array of string
    errors:
      - PERMISSION_DENIED
  settings.get:
    path: /db/api/v1/settings
    methods:
      - GET
      - POST
    listener: public
    API key: any
    permissions: manage
    required fields: nothing
    status: '200'
    response:
      cache_databases: array of integer
      flush_protection?: boolean
  settings.set:
    path: /db/api/v1/settings/set
    methods:
      - POST
    listener: public
    API key: any
    permissions: manage
    required fields: nothing
    fields:
      cache_databases: array of integer
      strict_tokens: boolean
    Idempotency-Key: accepted
    status: '200'
    response:
      status:
        - ok
    errors:
      - DATABASE_NOT_EMPTY
  alias.set:
    path: /db/api/v1/alias/set
    methods:
      - GET
      - POST
    listener: public
    API key: any
    permissions: unrestricted keys only
    required fields: nothing
    Idempotency-Key: accepted
    status: '200'
    response:
      alias: string
    errors:
      - ALIAS_OF_ROOT
      - ALIAS_OF_ALIAS
      - ALIAS_LIMIT_REACHED
  alias.delete:
    path: /db/api/v1/alias/delete
    methods:
      - POST
    listener: public
    API key: any
    permissions: unrestricted keys only
    required fields: alias
    fields:
      alias: string
    Idempotency-Key: accepted
    status: '200'
    response:
      status:
        - ok
    errors:
      - ALIAS_DELETE_BY_ALIAS
      - ALIAS_NOT_OWNED
      - ALIAS_NOT_FOUND
  alias.list:
    path: /db/api/v1/alias/list
    methods:
      - GET
      - POST
    listener: public
    API key: any
    permissions: unrestricted keys only
    required fields: nothing
    status: '200'
    response:
      aliases: array of string or null
  admin.api.create:
    path: /db/api/v1/admin/api/create
    methods:
      - POST
    listener: private
    API key: root
    permissions: unrestricted keys only
    required fields: key_name
    fields:
      key_name: string
    Idempotency-Key: accepted
    status: '200'
    response:
      key_name: string
      key: string
      same_name?: integer
    errors:
      - INVALID_NAME
  admin.api.delete:
    path: /db/api/v1/admin/api/delete
    methods:
      - POST
    listener: private
    API key: root
    permissions: unrestricted keys only
    required fields: key
    fields:
      key: string
    Idempotency-Key: accepted
    status: '200'
    response:
      success:
        - 'true'
    errors:
      - INVALID_TARGET_KEY
      - API_KEY_NOT_FOUND
      - ENTITY_AMBIGUOUS
  admin.api.ensure:
    path: /db/api/v1/admin/api/ensure
    methods:
      - POST
    listener: private
    API key: root
    permissions: unrestricted keys only
    required fields: key_name
    fields:
      key_name: string
      limits:
        bytes_on_disk?: integer or null
        bytes_in_memory?: integer or null
        events_emitted?: integer or null
        subscribers?: integer or null
        api_keys?: integer or null
        rate_per_second_data_limit?: integer or null
        rate_per_second_event_limit?: integer or null
      api_key: string or null
      cache_databases: array of integer
      flush_protection: boolean
      strict_tokens: boolean
      key_overlap_ms: integer
      id: string
      revoked: boolean
      known_key: string or null
      owner: string
      service_accounts:
        array of:
          namespace: string
          name: string
          permissions:
            array of:
              - read
              - write
              - publish
              - subscribe
      account_namespaces: array of string
      moved_from: string
      unlisted: boolean
    Idempotency-Key: accepted
    status: '200'
    response:
      key_name: string
      key: string
      id: string
      outcome:
        - created
        - updated
        - unchanged
      warning?: string
    errors:
      - INVALID_NAME
      - INVALID_LIMITS
      - INVALID_CHOSEN_KEY
      - CHOSEN_KEY_IN_USE
      - KEY_LIMIT_REACHED
      - ENTITY_NOT_DECLARED
      - DATABASE_NOT_EMPTY
      - PERMISSION_DENIED
      - ENTITY_NOT_FOUND
      - ENTITY_AMBIGUOUS
  admin.entity.restore:
    path: /db/api/v1/admin/entity/restore
    methods:
      - POST
      - PUT
    listener: private
    API key: root
    permissions: unrestricted keys only
    required fields: entity
    fields:
      entity: string
      as: string
      into: string
    Idempotency-Key: accepted
    status: '200'
    response:
      name: string
      key: string or null
      backup_created_at: string
      values: integer
      cache_entries: integer
      files: integer
      bytes_on_disk: integer
      bytes_in_memory: integer
      lost_values: integer
      lost_files: integer
      exceeds_limits: boolean
      warning?: string
    errors:
      - BACKUP_UNUSABLE
      - ENTITY_NOT_FOUND
      - ENTITY_AMBIGUOUS
      - ENTITY_EXISTS
      - DATABASE_NOT_EMPTY
      - RESTORE_UNDER_WAY
      - RESTORE_FAILED
      - DISK_FULL
  admin.entity.inBackup:
    path: /db/api/v1/admin/entity/in-backup
    methods:
      - POST
      - PUT
    listener: private
    API key: root
    permissions: unrestricted keys only
    required fields: nothing
    status: '200'
    response:
      backup_created_at: string
      tenants:
        array of:
          name: string
          key_uuid: string
          key_id: string
          live_scope_uuid: string or null
    errors:
      - BACKUP_UNUSABLE
      - NO_LEADER
  admin.api.rotate:
    path: /db/api/v1/admin/api/rotate
    methods:
      - POST
    listener: private
    API key: root
    permissions: unrestricted keys only
    required fields: tenant
    fields:
      tenant: string
      overlap_ms: integer
    defaults:
      overlap_ms: '86400000'
    Idempotency-Key: accepted
    status: '200'
    response:
      name: string
      key: string
      other_keys:
        array of:
          name: string
          key: string
      has_chosen_key: boolean
    errors:
      - INVALID_TARGET_KEY
      - API_KEY_NOT_FOUND
      - ENTITY_AMBIGUOUS
      - KEY_LIMIT_REACHED
  admin.api.renewSecret:
    path: /db/api/v1/admin/api/renew-secret
    methods:
      - POST
    listener: private
    API key: root
    permissions: unrestricted keys only
    required fields: nothing
    status: '200'
    response:
      status:
        - ok
    errors:
      - INVALID_PARAMETER
      - KEY_LIMIT_REACHED
  admin.operator.create:
    path: /db/api/v1/admin/operators/create
    methods:
      - POST
    listener: private
    API key: root
    permissions: unrestricted keys only
    required fields: name, role
    fields:
      name: string
      role:
        - viewer
        - admin
      ttl_ms: integer
    Idempotency-Key: accepted
    status: '200'
    response:
      id: string
      key: string
    errors:
      - INVALID_NAME
      - KEY_LIMIT_REACHED
  admin.operator.list:
    path: /db/api/v1/admin/operators/list
    methods:
      - GET
      - POST
    listener: private
    API key: root
    permissions: unrestricted keys only
    required fields: nothing
    status: '200'
    response:
      keys:
        array of:
          id: string
          name: string
          role:
            - viewer
            - admin
          created_at: string
          expires_at: string or null
          last_used_at: string or null
  admin.operator.revoke:
    path: /db/api/v1/admin/operators/revoke
    methods:
      - POST
    listener: private
    API key: root
    permissions: unrestricted keys only
    required fields: key
    fields:
      key: string
    Idempotency-Key: accepted
    status: '200'
    response:
      status:
        - ok
    errors:
      - API_KEY_NOT_FOUND
  admin.limits.get:
    path: /db/api/v1/admin/limits/get
    methods:
      - GET
      - POST
    listener: private
    API key: root
    permissions: unrestricted keys only
    required fields: api_key
    fields:
      api_key: string
    status: '200'
    response:
      usage:
        bytes_on_disk: integer
        bytes_in_memory: integer
        events_emitted: integer
        subscribers: integer
        api_keys?: integer
      max_limits:
        bytes_on_disk?: integer
        bytes_in_memory?: integer
        events_emitted?: integer
        subscribers?: integer
        api_keys?: integer
        rate_per_second_data_limit?: integer
        rate_per_second_event_limit?: integer
    errors:
      - INVALID_TARGET_KEY
      - API_KEY_NOT_FOUND
      - ENTITY_AMBIGUOUS
  admin.limits.set:
    path: /db/api/v1/admin/limits/set
    methods:
      - POST
    listener: private
    API key: root
    permissions: unrestricted keys only
    required fields: api_key, limits
    fields:
      api_key: string
      limits:
        bytes_on_disk?: integer or null
        bytes_in_memory?: integer or null
        events_emitted?: integer or null
        subscribers?: integer or null
        api_keys?: integer or null
        rate_per_second_data_limit?: integer or null
        rate_per_second_event_limit?: integer or null
    Idempotency-Key: accepted
    status: '200'
    response:
      status:
        - ok
    errors:
      - INVALID_TARGET_KEY
      - API_KEY_NOT_FOUND
      - ENTITY_AMBIGUOUS
      - INVALID_LIMITS
  admin.insight.entity:
    path: /db/api/v1/admin/insight/entity
    methods:
      - GET
      - POST
    listener: private
    API key: root
    permissions: unrestricted keys only
    required fields: root_api_key
    fields:
      root_api_key: string
    status: '200'
    response:
      entity:
        root_api_key: string
        name: string
        aliases: array of string
        data_scope_uuid: string
        key_uuid: string
        status:
          - active
          - deleting
          - restoring
        created_by: string
        declared?: boolean
        owner?: string
        service_accounts?:
          array of:
            namespace: string
            name: string
            permissions:
              array of:
                - read
                - write
                - publish
                - subscribe
        account_namespaces?: array of string
        moved_from?: string
        unlisted?: boolean
        has_configured_limits?: boolean
        cache_databases?: array of integer
        revoked?: boolean
        usage:
          usage:
            bytes_on_disk: integer
            bytes_in_memory: integer
            events_emitted: integer
            subscribers: integer
            api_keys?: integer
          max_limits:
            bytes_on_disk?: integer
            bytes_in_memory?: integer
            events_emitted?: integer
            subscribers?: integer
            api_keys?: integer
    errors:
      - API_KEY_NOT_FOUND
      - KEY_IS_ALIAS
      - ENTITY_AMBIGUOUS
  admin.insight.entities:
    path: /db/api/v1/admin/insight/entities
    methods:
      - GET
      - POST
    listener: private
    API key: root
    permissions: unrestricted keys only
    required fields: nothing
    fields:
      offset: integer
      limit: integer
    defaults:
      offset: '0'
    status: '200'
    response:
      entities:
        null or:
          array of:
            root_api_key: string
            name: string
            aliases: array of string
            data_scope_uuid: string
            key_uuid: string
            status:
              - active
              - deleting
              - restoring
            created_by: string
            declared?: boolean
            owner?: string
            service_accounts?:
              array of:
                namespace: string
                name: string
                permissions:
                  array of:
                    - read
                    - write
                    - publish
                    - subscribe
            account_namespaces?: array of string
            moved_from?: string
            unlisted?: boolean
            has_configured_limits?: boolean
            cache_databases?: array of integer
            revoked?: boolean
            usage:
              usage:
                bytes_on_disk: integer
                bytes_in_memory: integer
                events_emitted: integer
                subscribers: integer
                api_keys?: integer
              max_limits:
                bytes_on_disk?: integer
                bytes_in_memory?: integer
                events_emitted?: integer
                subscribers?: integer
                api_keys?: integer
      next_offset: integer or null
  admin.insight.entityByAlias:
    path: /db/api/v1/admin/insight/entity_by_alias
    methods:
      - GET
      - POST
    listener: private
    API key: root
    permissions: unrestricted keys only
    required fields: alias
    fields:
      alias: string
    status: '200'
    response:
      entity:
        root_api_key: string
        name: string
        aliases: array of string
        data_scope_uuid: string
        key_uuid: string
        status:
          - active
          - deleting
          - restoring
        created_by: string
        declared?: boolean
        owner?: string
        service_accounts?:
          array of:
            namespace: string
            name: string
            permissions:
              array of:
                - read
                - write
                - publish
                - subscribe
        account_namespaces?: array of string
        moved_from?: string
        unlisted?: boolean
        has_configured_limits?: boolean
        cache_databases?: array of integer
        revoked?: boolean
        usage:
          usage:
            bytes_on_disk: integer
            bytes_in_memory: integer
            events_emitted: integer
            subscribers: integer
            api_keys?: integer
          max_limits:
            bytes_on_disk?: integer
            bytes_in_memory?: integer
            events_emitted?: integer
            subscribers?: integer
            api_keys?: integer
    errors:
      - ALIAS_NOT_FOUND
  admin.metrics.ops:
    path: /db/api/v1/admin/metrics/ops
    methods:
      - GET
      - POST
    listener: private
    API key: root
    permissions: unrestricted keys only
    required fields: nothing
    status: '200'
    response:
      op_vs: number
      op_cache: number
      op_events: number
      op_subscribers: number
      op_blobs: number
      op_system: number
  admin.audit:
    path: /db/api/v1/admin/audit
    methods:
      - GET
      - POST
    listener: private
    API key: root
    permissions: unrestricted keys only
    required fields: nothing
    fields:
      entity: string
      search: string
      action: string
      max_age_ms: integer
      after: integer
      limit: integer
    defaults:
      limit: '100'
    status: '200'
    response:
      records:
        array of:
          id: integer
          time: string
          action: string
          entity: string or null
          target: string or null
          details:
            any name: any JSON
          by:
            null or:
              kind:
                - root
                - entity
                - alias
                - key
              entity: string
              key: string
              key_id: string or null
              role?:
                - viewer
                - admin
              via?:
                - console
                - token
          address: string or null
          request_id: string or null
          node_id: string
      next: integer or null
  admin.serviceAccounts:
    path: /db/api/v1/admin/service-accounts
    methods:
      - GET
      - POST
    listener: private
    API key: root
    permissions: unrestricted keys only
    required fields: nothing
    status: '200'
    response:
      node_id: string
      sha256: string or null
  key.create:
    path: /db/api/v1/keys/create
    methods:
      - POST
    listener: public
    API key: any
    permissions: manage
    required fields: name
    fields:
      name: string
      permissions:
        array of:
          - read
          - write
          - publish
          - subscribe
          - manage
          - append
      spaces:
        array or null of:
          - value
          - cache
          - blob
      key_prefixes: array or null of string
      topics: array or null of string
      max_value_bytes: integer or null
      max_upload_bytes: integer or null
      upload_types: array or null of string
      allow:
        array of:
          permissions?: array of string
          spaces?: array of string or null
          key_prefixes?: array of string or null
          topics?: array of string or null
          max_upload_bytes?: integer or null
          upload_types?: array of string or null
          max_value_bytes?: integer or null
      requests_per_second: integer
      ttl_ms: integer
      if_absent: boolean
    Idempotency-Key: accepted
    status: '200'
    response:
      id: string
      key: string
    errors:
      - INVALID_NAME
      - KEY_LIMIT_REACHED
      - KEY_NAME_TAKEN
  key.list:
    path: /db/api/v1/keys/list
    methods:
      - GET
      - POST
    listener: public
    API key: any
    permissions: manage
    required fields: nothing
    fields:
      search: string
      after: string
      limit: integer
    status: '200'
    response:
      keys:
        array of:
          id: string
          kind:
            - entity
            - alias
            - key
          name: string
          permissions: array of string or null
          spaces: array of string or null
          key_prefixes: array of string or null
          topics: array of string or null
          allow?:
            array of:
              permissions: array of string
              spaces?: array of string or null
              key_prefixes?: array of string or null
              topics?: array of string or null
              max_upload_bytes?: integer or null
              upload_types?: array of string or null
              max_value_bytes?: integer or null
          requests_per_second: integer or null
          created_at: string
          expires_at: string or null
          last_used_at: string or null
      next?: string or null
  key.own:
    path: /db/api/v1/keys/own
    methods:
      - GET
      - POST
    listener: public
    API key: any
    permissions: none
    required fields: nothing
    status: '200'
    response:
      kind:
        - root
        - entity
        - alias
        - key
      entity: string
      role?:
        - viewer
        - admin
      identity_id?: string
      is_signed_token?: boolean
      permissions: array of string or null
      spaces: array of string or null
      key_prefixes: array of string or null
      topics: array of string or null
      allow?:
        array of:
          permissions: array of string
          spaces?: array of string or null
          key_prefixes?: array of string or null
          topics?: array of string or null
          max_upload_bytes?: integer or null
          upload_types?: array of string or null
          max_value_bytes?: integer or null
          keys?: array of string
          topic_names?: array of string
          db?: integer
  key.signing:
    path: /db/api/v1/keys/signing-key
    methods:
      - GET
      - POST
    listener: public
    API key: any
    permissions: unrestricted keys only
    required fields: nothing
    status: '200'
    response:
      id: string
      key: string
  key.rotate:
    path: /db/api/v1/keys/rotate
    methods:
      - POST
    listener: public
    API key: any
    permissions: manage
    required fields: key
    fields:
      key: string
      overlap_ms: integer
    defaults:
      overlap_ms: '86400000'
    Idempotency-Key: accepted
    status: '200'
    response:
      id: string
      key: string
    errors:
      - INVALID_TARGET_KEY
      - API_KEY_NOT_FOUND
      - KEY_LIMIT_REACHED
  key.delete:
    path: /db/api/v1/keys/delete
    methods:
      - POST
    listener: public
    API key: any
    permissions: manage
    required fields: key
    fields:
      key: string
    Idempotency-Key: accepted
    status: '200'
    response:
      status:
        - ok
    errors:
      - INVALID_TARGET_KEY
      - API_KEY_NOT_FOUND
  cluster.status:
    path: /db/api/v1/cluster/status
    methods:
      - GET
      - POST
    listener: private
    API key: root
    permissions: unrestricted keys only
    required fields: nothing
    status: '200'
    response:
      state:
        - ok
        - degraded
        - no_quorum
      cluster_id: string or null
      leader: string or null
      term: integer
      commit_index: integer
      membership_index: integer
      settled: boolean
      quorum:
        voters: integer
        size: integer
        active: integer or null
        margin: integer or null
      members:
        array of:
          member_id: string
          node_id: string
          incarnation: string
          role:
            - voter
            - learner
          demoted: boolean
          raft_address: string
          leader: boolean
          lag_entries: integer or null
          active: boolean or null
          storing: boolean or null
          problem: string or null
          disk_room:
            null or:
              - ample
              - short
              - full
          awaited?: boolean
          snapshot_bytes?: integer
          copying_files?: boolean
          slow?:
            - disk
            - network
            - processor
          avoided?: boolean
      data:
        node_id: string
        checking: boolean
        checked_at: string or null
        lost_values: integer
        has_all_files?: boolean
      rollback?:
        release: string
        state:
          - possible
          - kept
          - impossible
        until?: string or null
        never_upgraded?: boolean
      limited?: boolean
    errors:
      - NO_LEADER
  cluster.members:
    path: /db/api/v1/cluster/members
    methods:
      - GET
      - POST
    listener: private
    API key: root
    permissions: unrestricted keys only
    required fields: nothing
    status: '200'
    response:
      members:
        array of:
          member_id: string
          node_id: string
          incarnation: string
          role:
            - voter
            - learner
          demoted: boolean
          raft_address: string
          leader: boolean
          lag_entries: integer or null
          active: boolean or null
          storing: boolean or null
          problem: string or null
          disk_room:
            null or:
              - ample
              - short
              - full
          awaited?: boolean
          snapshot_bytes?: integer
          copying_files?: boolean
          slow?:
            - disk
            - network
            - processor
          avoided?: boolean
    errors:
      - NO_LEADER
  cluster.transfer:
    path: /db/api/v1/cluster/transfer
    methods:
      - POST
    listener: private
    API key: root
    permissions: unrestricted keys only
    required fields: nothing
    fields:
      target: string
      automatic: boolean
      plan: boolean
    status: '200'
    response:
      changed: boolean
      plan:
        action:
          - remove
          - add
          - promote
          - demote
          - transfer
        member_id: string or null
        verdict:
          - allowed
          - nothing
          - refused
        code: string or null
        reason: string
        warnings: array of string
        voters_before: array of string
        voters_after: array of string
        quorum_before:
          voters: integer
          size: integer
          active: integer or null
          margin: integer or null
        quorum_after:
          voters: integer
          size: integer
          active: integer or null
          margin: integer or null
    errors:
      - NO_LEADER
      - CHANGE_PENDING
      - MEMBER_UNKNOWN
      - MEMBER_NOT_READY
      - TRANSFER_FAILED
      - OUTCOME_UNKNOWN
  cluster.add:
    path: /db/api/v1/cluster/add
    methods:
      - POST
    listener: private
    API key: root
    permissions: unrestricted keys only
    required fields: node_id, raft_address
    fields:
      node_id: string
      member_id: string
      raft_address: string
      plan: boolean
    status: '200'
    response:
      changed: boolean
      plan:
        action:
          - remove
          - add
          - promote
          - demote
          - transfer
        member_id: string or null
        verdict:
          - allowed
          - nothing
          - refused
        code: string or null
        reason: string
        warnings: array of string
        voters_before: array of string
        voters_after: array of string
        quorum_before:
          voters: integer
          size: integer
          active: integer or null
          margin: integer or null
        quorum_after:
          voters: integer
          size: integer
          active: integer or null
          margin: integer or null
    errors:
      - NO_LEADER
      - CHANGE_PENDING
      - MEMBER_UNKNOWN
      - MEMBER_EXISTS
      - MEMBER_NOT_READY
      - OUTCOME_UNKNOWN
  cluster.promote:
    path: /db/api/v1/cluster/promote
    methods:
      - POST
    listener: private
    API key: root
    permissions: unrestricted keys only
    required fields: node_id
    fields:
      node_id: string
      incarnation: string
      plan: boolean
    status: '200'
    response:
      changed: boolean
      plan:
        action:
          - remove
          - add
          - promote
          - demote
          - transfer
        member_id: string or null
        verdict:
          - allowed
          - nothing
          - refused
        code: string or null
        reason: string
        warnings: array of string
        voters_before: array of string
        voters_after: array of string
        quorum_before:
          voters: integer
          size: integer
          active: integer or null
          margin: integer or null
        quorum_after:
          voters: integer
          size: integer
          active: integer or null
          margin: integer or null
    errors:
      - NO_LEADER
      - CHANGE_PENDING
      - MEMBER_UNKNOWN
      - MEMBER_NOT_READY
      - QUORUM_AT_RISK
      - OUTCOME_UNKNOWN
  cluster.demote:
    path: /db/api/v1/cluster/demote
    methods:
      - POST
    listener: private
    API key: root
    permissions: unrestricted keys only
    required fields: node_id
    fields:
      node_id: string
      incarnation: string
      plan: boolean
    status: '200'
    response:
      changed: boolean
      plan:
        action:
          - remove
          - add
          - promote
          - demote
          - transfer
        member_id: string or null
        verdict:
          - allowed
          - nothing
          - refused
        code: string or null
        reason: string
        warnings: array of string
        voters_before: array of string
        voters_after: array of string
        quorum_before:
          voters: integer
          size: integer
          active: integer or null
          margin: integer or null
        quorum_after:
          voters: integer
          size: integer
          active: integer or null
          margin: integer or null
    errors:
      - NO_LEADER
      - CHANGE_PENDING
      - MEMBER_UNKNOWN
      - MEMBER_LEADS
      - QUORUM_AT_RISK
      - OUTCOME_UNKNOWN
  cluster.remove:
    path: /db/api/v1/cluster/remove
    methods:
      - POST
    listener: private
    API key: root
    permissions: unrestricted keys only
    required fields: node_id
    fields:
      node_id: string
      incarnation: string
      force: boolean
      plan: boolean
    status: '200'
    response:
      changed: boolean
      plan:
        action:
          - remove
          - add
          - promote
          - demote
          - transfer
        member_id: string or null
        verdict:
          - allowed
          - nothing
          - refused
        code: string or null
        reason: string
        warnings: array of string
        voters_before: array of string
        voters_after: array of string
        quorum_before:
          voters: integer
          size: integer
          active: integer or null
          margin: integer or null
        quorum_after:
          voters: integer
          size: integer
          active: integer or null
          margin: integer or null
    errors:
      - NO_LEADER
      - CHANGE_PENDING
      - MEMBER_UNKNOWN
      - MEMBER_LEADS
      - QUORUM_AT_RISK
      - OUTCOME_UNKNOWN
  cluster.leaveGate:
    path: /db/api/v1/cluster/leave-gate
    methods:
      - POST
    listener: private
    API key: root
    permissions: unrestricted keys only
    required fields: nothing
    fields:
      timeout_ms: integer
    defaults:
      timeout_ms: '10000'
    status: '200'
    response:
      safe: boolean
      leader: string or null
      reason: string
      others_stay?: boolean
      all_leave?: boolean
  cluster.compact:
    path: /db/api/v1/cluster/compact
    methods:
      - POST
    listener: private
    API key: root
    permissions: unrestricted keys only
    required fields: nothing
    fields:
      ignore_archive: boolean
    status: '200'
    response: not JSON
    errors:
      - NO_LEADER
      - READ_TIMEOUT
      - MEMBER_NOT_READY
      - DISK_FULL
  cluster.backup:
    path: /db/api/v1/cluster/backup
    methods:
      - GET
      - POST
    listener: private
    API key: root
    permissions: unrestricted keys only
    required fields: nothing
    status: '200'
    response: not JSON
    errors:
      - BACKUP_UNDER_WAY
      - NODE_STOPPING
      - NODE_QUARANTINED
  cluster.log:
    path: /db/api/v1/cluster/log
    methods:
      - GET
      - POST
    listener: private
    API key: root
    permissions: unrestricted keys only
    required fields: nothing
    fields:
      after: integer
      archived_ms: integer
      archived_index: integer
      archived_cluster: string
      problem: string
      local: boolean
      wait: boolean
    status: '200'
    response: not JSON
    errors:
      - NO_LEADER
      - READ_TIMEOUT
  cluster.logBase:
    path: /db/api/v1/cluster/log/base
    methods:
      - GET
      - POST
    listener: private
    API key: root
    permissions: unrestricted keys only
    required fields: nothing
    status: '200'
    response: not JSON
    errors:
      - BACKUP_UNDER_WAY
      - NO_LEADER
      - READ_TIMEOUT
  cluster.logFile:
    path: /db/api/v1/cluster/log/file
    methods:
      - GET
      - POST
    listener: private
    API key: root
    permissions: unrestricted keys only
    required fields: content_id, size_bytes
    fields:
      content_id: string
      size_bytes: integer
    status: '200'
    response: not JSON
  cluster.checkLocation:
    path: /db/api/v1/cluster/check-location
    methods:
      - POST
    listener: private
    API key: root
    permissions: unrestricted keys only
    required fields: nothing
    fields:
      empty: boolean
      problem: string
    status: '200'
    response:
      has_cluster: boolean
  cluster.testify:
    path: /db/api/v1/cluster/testify
    methods:
      - POST
    listener: private
    API key: root
    permissions: unrestricted keys only
    required fields: filled_tenants, revoked_tenants
    fields:
      filled_tenants: array of string
      revoked_tenants: array of string
      deleted_tenants: array of string
      tenant_ids: array of string
      tenant_keys: array of string
      released_cluster: string
    status: '200'
    response:
      has_cluster: boolean
  cluster.makeWay:
    path: /db/api/v1/cluster/make-way
    methods:
      - POST
    listener: private
    API key: root
    permissions: unrestricted keys only
    required fields: duration_ms
    fields:
      duration_ms: integer
    status: '200'
    response:
      has_cluster: boolean
  cluster.replace:
    path: /db/api/v1/cluster/replace
    methods:
      - POST
    listener: private
    API key: root
    permissions: unrestricted keys only
    required fields: step, cluster_id
    fields:
      step:
        - report
        - check
        - retire
        - restore
        - finish
        - resume
      cluster_id: string
      value: string
      held_through: integer
      storing_node: string
    status: '200'
    response:
      state:
        - follower
        - leader
        - leaderless
        - unsure
        - empty
        - restarting
        - retired
      cluster_id: string or null
      former_ids: array of string
      through: integer
      checked_value: string or null
      problem: string or null
  join:
    path: /db/api/v1/join
    methods:
      - GET
      - POST
    listener: private
    API key: root
    permissions: unrestricted keys only
    required fields: followerId, followerAddr
    fields:
      followerId: string
      followerAddr: string
    status: '200'
    response: empty
    errors:
      - NO_LEADER
      - JOIN_FAILED
  admin.log.get:
    path: /db/api/v1/admin/log/get
    methods:
      - GET
      - POST
    listener: private
    API key: root
    permissions: unrestricted keys only
    required fields: nothing
    status: '200'
    response:
      node_id: string
      level:
        - debug
        - info
        - warn
        - error
  admin.log.set:
    path: /db/api/v1/admin/log/set
    methods:
      - POST
    listener: private
    API key: root
    permissions: unrestricted keys only
    required fields: level
    fields:
      level:
        - debug
        - info
        - warn
        - error
    status: '200'
    response:
      node_id: string
      level:
        - debug
        - info
        - warn
        - error
  admin.overview:
    path: /db/api/v1/admin/overview
    methods:
      - GET
      - POST
    listener: private
    API key: root
    permissions: unrestricted keys only
    required fields: nothing
    status: '200'
    response:
      node_id: string
      version: string
      cluster:
        null or:
          state:
            - ok
            - degraded
            - no_quorum
          cluster_id: string or null
          leader: string or null
          term: integer
          commit_index: integer
          membership_index: integer
          settled: boolean
          quorum:
            voters: integer
            size: integer
            active: integer or null
            margin: integer or null
          members:
            array of:
              member_id: string
              node_id: string
              incarnation: string
              role:
                - voter
                - learner
              demoted: boolean
              raft_address: string
              leader: boolean
              lag_entries: integer or null
              active: boolean or null
              storing: boolean or null
              problem: string or null
              disk_room:
                null or:
                  - ample
                  - short
                  - full
              awaited?: boolean
              snapshot_bytes?: integer
              copying_files?: boolean
              slow?:
                - disk
                - network
                - processor
              avoided?: boolean
          data:
            node_id: string
            checking: boolean
            checked_at: string or null
            lost_values: integer
            has_all_files?: boolean
          rollback?:
            release: string
            state:
              - possible
              - kept
              - impossible
            until?: string or null
            never_upgraded?: boolean
          limited?: boolean
      problems:
        array of:
          node_id: string
          check: string
          text: string
          since: string or null
          runbook: string
          cure: string
      refused?:
        array of:
          entity: string
          reason: string
      archived_until?: string
      protection?:
        restorable_until: string or null
        problem: string or null
        warning: string or null
        encrypted?: boolean or null
      has_backup_location?: boolean
      operations:
        op_vs: number
        op_cache: number
        op_events: number
        op_subscribers: number
        op_blobs: number
        op_system: number
      entities:
        active: integer
        deleting: integer
        bytes_on_disk: integer
        bytes_in_memory: integer
        events: integer
        subscribers: integer
        unreported_nodes?: integer
        top:
          array of:
            key_uuid: string
            name: string
            requests_per_second: number
            work_per_second: number
            work_share: number
            waiting: integer
            bytes_on_disk: integer
            bytes_in_memory: integer
            events: integer
            subscribers: integer
            quota_usage:
              any name: number or null
      history:
        array of:
          time: string
          type: string
          term: integer
          text: string
  admin.requests:
    path: /db/api/v1/admin/requests
    methods:
      - GET
      - POST
    listener: private
    API key: root
    permissions: unrestricted keys only
    required fields: nothing
    status: '200'
    response:
      nodes:
        array of:
          node_id: string
          version: string
          cpu_cores?: number
          disk_free_bytes?: integer
          load:
            array of:
              time: string
              reads?:
                requests: integer
                errors: integer
                p50_ms: number
                p99_ms: number
              writes?:
                requests: integer
                errors: integer
                p50_ms: number
                p99_ms: number
              other?:
                requests: integer
                errors: integer
                p50_ms: number
                p99_ms: number
              refused?: integer
          slowest:
            array of:
              time: string
              route: string
              entity: string or null
              status: integer
              error?: string
              key?: string
              key_encoding?:
                - base64
              script?: string
              request_id: string
              duration_ms: number
              running_ms?: number
              phases_ms:
                any name: number
      silent_nodes?: array of string
  welcome:
    path: /
    methods:
      - GET
    listener: public
    API key: none
    permissions: unrestricted keys only
    required fields: nothing
    status: '200'
    response: not JSON
  console.page:
    path: /
    methods:
      - GET
    listener: private
    API key: none
    permissions: unrestricted keys only
    required fields: nothing
    status: '200'
    response: not JSON
  console.signIn:
    path: /db/api/v1/console/session
    methods:
      - POST
    listener: private
    API key: any
    permissions: none
    required fields: nothing
    status: '204'
    response: empty
    errors:
      - NO_LEADER
  console.signOut:
    path: /db/api/v1/console/session
    methods:
      - DELETE
    listener: private
    API key: none
    permissions: unrestricted keys only
    required fields: nothing
    status: '204'
    response: empty
    errors:
      - NO_LEADER
      - OUTCOME_UNKNOWN
  ops.livez:
    path: /livez
    methods:
      - GET
    listener: ops
    API key: none
    permissions: unrestricted keys only
    required fields: nothing
    status: '200'
    response: not JSON
  ops.readyz:
    path: /readyz
    methods:
      - GET
    listener: ops
    API key: none
    permissions: unrestricted keys only
    required fields: nothing
    status: '200'
    response: not JSON
  ops.startupz:
    path: /startupz
    methods:
      - GET
    listener: ops
    API key: none
    permissions: unrestricted keys only
    required fields: nothing
    status: '200'
    response: not JSON
  ops.metrics:
    path: /metrics
    methods:
      - GET
    listener: ops
    API key: none
    permissions: unrestricted keys only
    required fields: nothing
    status: '200'
    response: not JSON
  ops.metricsEntities:
    path: /metrics/entities
    methods:
      - GET
    listener: ops
    API key: none
    permissions: unrestricted keys only
    required fields: nothing
    status: '200'
    response: not JSON
  ops.version:
    path: /version
    methods:
      - GET
    listener: ops
    API key: none
    permissions: unrestricted keys only
    required fields: nothing
    status: '200'
    response:
      name:
        - insi
      version: string
      node: string
  openapi.public:
    path: /openapi.json
    methods:
      - GET
    listener: public
    API key: none
    permissions: unrestricted keys only
    required fields: nothing
    status: '200'
    response:
      any name: any JSON
  openapi.all:
    path: /openapi.json
    methods:
      - GET
    listener: ops
    API key: none
    permissions: unrestricted keys only
    required fields: nothing
    status: '200'
    response:
      any name: any JSON
errors:
  INVALID_JSON: '400'
  INVALID_FIELD: '400'
  MISSING_FIELD: '400'
  INVALID_PARAMETER: '400'
  INVALID_KEY: '400'
  KEY_TOO_LARGE: '400'
  INVALID_VALUE: '400'
  VALUE_TOO_LARGE: '400'
  INVALID_TOPIC: '400'
  INVALID_NAME: '400'
  INVALID_LIMITS: '400'
  NOT_AN_INTEGER: '400'
  INVALID_INCREMENT: '400'
  INTEGER_OVERFLOW: '400'
  TOO_MUCH_STORED_DATA: '413'
  INVALID_IDEMPOTENCY_KEY: '400'
  IDEMPOTENCY_KEY_TOO_NEW: '400'
  IDEMPOTENCY_KEY_EXPIRED: '410'
  REPLY_NOT_REMEMBERED: '410'
  IDEMPOTENCY_KEY_REUSED: '422'
  IDEMPOTENCY_KEY_UNSUPPORTED: '400'
  METHOD_NOT_ALLOWED: '405'
  UNSUPPORTED_MEDIA_TYPE: '415'
  BODY_TOO_LARGE: '413'
  HEADERS_TOO_LARGE: '431'
  BAD_REQUEST: '400'
  REQUEST_TIMEOUT: 408, can be retried
  ROUTE_NOT_FOUND: '404'
  UPGRADE_REQUIRED: '400'
  AUTHENTICATION_FAILED: '401'
  ROOT_REQUIRED: '401'
  ORIGIN_NOT_ALLOWED: '403'
  ADDRESS_NOT_PERMITTED: '403'
  API_KEY_NOT_FOUND: '404'
  INVALID_TARGET_KEY: '400'
  ENTITY_NOT_FOUND: '404'
  ENTITY_AMBIGUOUS: '409'
  ENTITY_EXISTS: '409'
  ENTITY_NOT_DECLARED: '409'
  INVALID_CHOSEN_KEY: '400'
  CHOSEN_KEY_IN_USE: '409'
  ENTITY_RESTORED: 503, can be retried
  GENERATION_CHANGED: '410'
  IDENTITY_CHANGED: '410'
  PERMISSION_DENIED: '403'
  FLUSH_PROTECTED: '403'
  DATABASE_NOT_EMPTY: '409'
  ALIAS_NOT_FOUND: '404'
  ALIAS_OF_ROOT: '400'
  ALIAS_OF_ALIAS: '400'
  ALIAS_LIMIT_REACHED: '400'
  KEY_LIMIT_REACHED: '400'
  KEY_NAME_TAKEN: '409'
  ALIAS_DELETE_BY_ALIAS: '403'
  ALIAS_NOT_OWNED: '403'
  KEY_IS_ALIAS: '404'
  KEY_NOT_FOUND: '404'
  KEY_EXISTS: '409'
  VALUE_LOST: '410'
  WRONG_TYPE: '409'
  COMMAND_FAILED: '400'
  CAS_MISMATCH: '409'
  CAS_KEY_MISSING: '412'
  REVISION_MISMATCH: '409'
  BLOB_EXISTS: '400'
  BLOB_JUST_DELETED: '400'
  BLOB_CHANGED: '412'
  BLOB_UNAVAILABLE: 503, can be retried
  INVALID_UPLOAD: '400'
  INVALID_CHECKSUM: '400'
  UPLOAD_CONFLICT: '409'
  UPLOAD_EXPIRED: 503, can be retried
  UPLOAD_INCOMPLETE: '400'
  RANGE_NOT_SATISFIABLE: '416'
  WATCH_TOO_OLD: '410'
  DISK_FULL: '507'
  CACHE_FULL: '507'
  DISK_LIMIT_EXCEEDED: '400'
  MEMORY_LIMIT_EXCEEDED: '400'
  EVENTS_LIMIT_EXCEEDED: '400'
  SUBSCRIBER_LIMIT_EXCEEDED: 503, can be retried
  TOO_MANY_CONNECTIONS: 503, can be retried
  RATE_LIMITED: 429, can be retried
  NO_LEADER: 503, can be retried
  READ_TIMEOUT: 503, can be retried
  OVERLOADED: 503, can be retried
  BACKUP_UNDER_WAY: 503, can be retried
  BACKUP_UNUSABLE: '400'
  RESTORE_UNDER_WAY: '409'
  RESTORE_FAILED: '409'
  NODE_STOPPING: 503, can be retried
  NODE_QUARANTINED: 503, can be retried
  UPGRADE_PENDING: 503, can be retried
  OUTCOME_UNKNOWN: '503'
  QUORUM_AT_RISK: '409'
  CHANGE_PENDING: 409, can be retried
  MEMBER_UNKNOWN: '404'
  MEMBER_EXISTS: '409'
  MEMBER_LEADS: '409'
  MEMBER_NOT_READY: '409'
  TRANSFER_FAILED: 503, can be retried
  JOIN_FAILED: '500'
  INTERNAL: '500'
  EXPIRED_DATA_LEFT: '500'
  COMMAND_UNKNOWN: '500'
  STORAGE_FAILED: '500'
  STORAGE_CLOSED: 503, can be retried
  RECORD_CORRUPT: '500'
  LOG_CORRUPT: '500'
  LOG_CONFLICT: '500'
  IDENTITY_CORRUPT: '500'
  RESTORE_UNFINISHED: '500'
  RESTORE_REFUSED: '500'
  IDENTITY_MISMATCH: '500'
  STATE_CORRUPT: '500'
  SNAPSHOT_CORRUPT: '500'
  DATA_DIRECTORY_LOCKED: '500'
  LISTEN_FAILED: '500'
  TLS_FILES_UNREADABLE: '500'
  PEER_PROTOCOL: '500'
  CONFIG_INVALID: '500'
