commands:
  GET: 2 words
  MGET: 2 or more words
  STRLEN: 2 words
  GETRANGE: 4 words
  SUBSTR: 4 words
  EXISTS: 2 or more words
  TOUCH: 2 or more words
  TYPE: 2 words
  MEMORY: 2 or more words
  TTL: 2 words
  PTTL: 2 words
  EXPIRETIME: 2 words
  PEXPIRETIME: 2 words
  SET: 3 or more words
  SETNX: 3 words
  SETEX: 4 words
  PSETEX: 4 words
  MSET: 3 or more words
  MSETNX: 3 or more words
  GETSET: 3 words
  GETDEL: 2 words
  GETEX: 2 or more words
  APPEND: 3 words
  SETRANGE: 4 words
  INCR: 2 words
  DECR: 2 words
  INCRBY: 3 words
  DECRBY: 3 words
  INCRBYFLOAT: 3 words
  DEL: 2 or more words
  UNLINK: 2 or more words
  DELIFEQ: 3 words
  RENAME: 3 words
  RENAMENX: 3 words
  COPY: 3 or more words
  MOVE: 3 words
  EXPIRE: 3 or more words
  PEXPIRE: 3 or more words
  EXPIREAT: 3 or more words
  PEXPIREAT: 3 or more words
  PERSIST: 2 words
  PUBLISH: 3 words
  AUTH: 2 or more words
  HELLO: 1 or more words
  PING: 1 or more words
  ECHO: 2 words
  QUIT: 1 or more words
  RESET: 1 words
  SELECT: 2 words
  CLIENT: 2 or more words
  MULTI: 1 words
  EXEC: 1 words
  DISCARD: 1 words
  WATCH: 2 or more words
  UNWATCH: 1 words
  SCAN: 2 or more words
  KEYS: 2 words
  DBSIZE: 1 words
  RANDOMKEY: 1 words
  FLUSHDB: 1 or more words
  FLUSHALL: 1 or more words
  SUBSCRIBE: 2 or more words
  PSUBSCRIBE: 2 or more words
  UNSUBSCRIBE: 1 or more words
  PUNSUBSCRIBE: 1 or more words
  PUBSUB: 2 or more words
  EVAL: 3 or more words
  EVALSHA: 3 or more words
  EVAL_RO: 3 or more words
  EVALSHA_RO: 3 or more words
  SCRIPT: 2 or more words
  INFO: 1 or more words
  CONFIG: 2 or more words
  COMMAND: 1 or more words
  READONLY: 1 words
  READWRITE: 1 words
  ROLE: 1 words
  WAIT: 3 words
  TIME: 1 words
in transactions and scripts:
  - GET
  - MGET
  - STRLEN
  - GETRANGE
  - SUBSTR
  - EXISTS
  - TOUCH
  - TYPE
  - TTL
  - PTTL
  - EXPIRETIME
  - PEXPIRETIME
  - SET
  - SETNX
  - SETEX
  - PSETEX
  - MSET
  - MSETNX
  - GETSET
  - GETDEL
  - GETEX
  - APPEND
  - SETRANGE
  - INCR
  - DECR
  - INCRBY
  - DECRBY
  - INCRBYFLOAT
  - DEL
  - UNLINK
  - DELIFEQ
  - RENAME
  - RENAMENX
  - COPY
  - EXPIRE
  - PEXPIRE
  - EXPIREAT
  - PEXPIREAT
  - PERSIST
  - PUBLISH
  - MEMORY
  - MOVE
