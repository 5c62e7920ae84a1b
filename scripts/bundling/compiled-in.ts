// Software that is compiled into a package, and that its license file does not mention.
import { readFileSync } from 'node:fs'
import path from 'node:path'

export const read = (...parts: string[]): string => readFileSync(path.join(...parts), 'utf8').trim()
export const mit = (copyright: string): string => `${copyright}\n\n${read(import.meta.dirname, 'mit.txt')}`

/** Rust's standard library and napi-rs, with the crates that they use. */
const ADDON_CRATES = [
  'std, libc, bitflags, gimli: Copyright (c) The Rust Project Developers',
  'addr2line: Copyright (c) 2016-2018 The gimli Developers',
  'adler2: Copyright (C) Jonas Schievink',
  'cfg-if, rustc-demangle: Copyright (c) 2014 Alex Crichton',
  'ctor, pin-project-lite, rustc-hash: Copyright (c) their authors',
  'futures, futures-core and its other parts: Copyright (c) 2016 Alex Crichton, Copyright (c) 2017 The Tokio Authors',
  "hashbrown: Copyright (c) 2016 Amanieu d'Antras",
  'memchr: Copyright (c) 2015 Andrew Gallant',
  'miniz_oxide: Copyright 2013-2014 RAD Game Tools and Valve Software, Copyright 2010-2014 Rich Geldreich and Tenacious Software LLC,',
  '  Copyright (c) 2017 Frommi, Copyright (c) 2017-2024 oyvindln',
  'napi, napi-sys: Copyright (c) 2020 LongYinan, Copyright (c) 2018 GitHub',
  'nohash-hasher: Copyright 2018 Parity Technologies (UK) Ltd.',
  'object: Copyright (c) 2015 The Gimli Developers',
  'slab: Copyright (c) 2019 Carl Lerche',
]

const rustAddon = (...ownCrates: string[]): Record<string, string> => ({
  'Rust crates': mit([...ownCrates, ...ADDON_CRATES].join('\n')),
  libloading: read(import.meta.dirname, 'libloading.txt'),
})

/** The license of each part, by the name of the package. */
export const COMPILED_IN: Readonly<Record<string, (directory: string) => Record<string, string>>> = {
  'wasmoon-lua5.1': () => ({
    Lua: mit('Copyright (C) 1994-2012 Lua.org, PUC-Rio.'),
    Emscripten: mit('Copyright (c) 2010-2014 Emscripten authors'),
    musl: mit('Copyright © 2005-2020 Rich Felker, et al.'),
  }),
  'classic-level': (directory) => ({
    LevelDB: read(directory, 'deps/leveldb/leveldb-1.20/LICENSE'),
    Snappy: read(directory, 'deps/snappy/snappy/COPYING'),
  }),
  snappy: () => ({
    ...rustAddon('tokio, tokio-stream: Copyright (c) Tokio Contributors'),
    snap: read(import.meta.dirname, 'snap.txt'),
  }),
  '@node-rs/crc32': () =>
    rustAddon(
      'crc32c: Copyright (c) Zack Owens',
      'crc32fast: Copyright (c) 2018 Sam Rijs, Alex Crichton and contributors',
      'mimalloc: Copyright (c) 2018-2025 Microsoft Corporation, Daan Leijen, Copyright 2019 Octavian Oncescu',
    ),
}
