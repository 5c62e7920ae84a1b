// A tenant of a node, for tests that use it with both insic and the client.
import { connect } from '../../src/client/client.ts'
import type { InsiClient } from '../../src/client/client.ts'
import { run } from '../unit/cli/run.ts'
import type { Ran } from '../unit/cli/run.ts'
import type { HttpNode } from './nodes/http-node.ts'

type Stdin = NonNullable<Parameters<typeof run>[2]>['stdin']

export class InsicTenant implements Disposable {
  readonly key: string
  readonly insi: InsiClient
  readonly #address: string

  constructor(node: HttpNode, key: string) {
    this.key = key
    this.#address = `127.0.0.1:${node.port('public')}`
    this.insi = connect(`http://${this.#address}`, key)
  }

  insic(line: string, stdin: Stdin = ''): Promise<Ran> {
    return run(line.split(' '), { INSI_API_KEY: this.key, INSI_PUBLIC_ADDRESS: this.#address }, { stdin })
  }

  /** The output of a command that must succeed. */
  async output(line: string, stdin: Stdin = ''): Promise<string> {
    const { code, stderr, stdout } = await this.insic(line, stdin)
    if (code !== 0) throw new Error(`insic ${line} has failed: ${stdout}${stderr}`)
    return stdout
  }

  [Symbol.dispose](): void {
    this.insi.close()
  }
}
