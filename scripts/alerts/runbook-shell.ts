// The shell functions that the commands of the runbooks use. docs/reference/ALERTS.md has all of them. The console shows those of one runbook.
import type { Platform } from '../chart-alerts.ts'

/** The body of each function. */
const TOOLS: Readonly<Record<string, Readonly<Record<Platform, string>>>> = {
  insic: {
    kubernetes: 'kubectl -n insi exec "${NODE:-insi-0}" -- insic --config /etc/insi/cluster.yaml --root "$@"',
    machines: 'command insic --config /etc/insi/cluster.yaml --root "$@"',
  },
  tenant: {
    kubernetes: 'kubectl -n insi exec insi-0 -- env INSI_API_KEY="$KEY" insic --config /etc/insi/cluster.yaml "$@"',
    machines: 'INSI_API_KEY="$KEY" command insic --config /etc/insi/cluster.yaml "$@"',
  },
  checks: {
    kubernetes: `kubectl -n insi exec "$1" -- node -e 'fetch("http://127.0.0.1:9090/readyz?verbose", { signal: AbortSignal.timeout(5000) }).then((a) => a.text()).then(console.log, () => console.log("no response"))'`,
    machines:
      'curl -sm 5 "http://$1:8081/readyz?verbose" || curl -skm 5 "https://$1:8081/readyz?verbose" || echo "no response"',
  },
  logs: {
    kubernetes: 'kubectl -n insi logs "$1" --previous --tail=200 2>/dev/null; kubectl -n insi logs "$1" --tail=200',
    machines: 'ssh "$1" sudo journalctl --unit "insid@$1" --lines 200 --output cat',
  },
  status: {
    kubernetes: 'kubectl -n insi describe pod "$1"',
    machines: 'ssh "$1" systemctl status "insid@$1"',
  },
  disk: {
    kubernetes: 'kubectl -n insi exec "$1" -- df -h /data',
    machines: 'ssh "$1" df -h /var/lib/insi',
  },
  restart: {
    kubernetes: 'kubectl -n insi delete pod "$1"',
    machines: 'ssh "$1" sudo systemctl restart "insid@$1"',
  },
  erase: {
    kubernetes: 'k8s/replace-disk.sh --namespace insi "$1"',
    machines:
      'ssh "$1" true && insic cluster remove "$1" && ssh "$1" "sudo systemctl stop insid@$1 && sudo rm -rf /var/lib/insi/$1 && sudo systemctl start insid@$1"',
  },
}

const NOTES: Readonly<Record<string, string>> = {
  insic: 'Where a command has `TENANT`, write the name of a tenant.',
  tenant:
    '`tenant` is `insic` with the API key of a tenant. Before you use it, run `KEY=$(insic tenant show TENANT --key-only)`.',
  erase:
    '`erase` gives a node an empty disk, to which it copies all data from the others. It deletes nothing until the cluster has confirmed that it can do without the node.',
}

export const ALL_TOOLS: readonly string[] = Object.keys(TOOLS)

/** The names of the functions that a runbook calls. */
export function toolsOf(page: string): string[] {
  const withoutQueries = page.replaceAll(/^```promql.*?^```$/gms, '')
  return ALL_TOOLS.filter((name) => new RegExp(`(^|\`|\\| |do |NODE=\\S+ )${name} `, 'm').test(withoutQueries))
}

function definitionsOf(names: readonly string[], platform: Platform): string {
  const lines = Object.entries(TOOLS)
    .filter(([name]) => names.includes(name))
    .map(([name, tool]) => `${name}() { ${tool[platform]}; }\n`)
  return `\`\`\`sh\n${lines.join('')}\`\`\``
}

/** Tells the reader how to define these functions. */
export const shellSetup = (names: readonly string[]): string =>
  `Paste one of these two blocks into your shell. This one is for Kubernetes, and assumes a release \`insi\` in the namespace \`insi\`. \`insic\` runs in the pod \`insi-0\`. If that is the node with the problem, set \`NODE=insi-1\`.

${definitionsOf(names, 'kubernetes')}

This one is for machines that are set up as in [MACHINES.md](../MACHINES.md) and named after their nodes. In all commands, replace \`insi-0\` and so on with these names.

${definitionsOf(names, 'machines')}

${names.flatMap((name) => NOTES[name] ?? []).join('\n\n')}`
