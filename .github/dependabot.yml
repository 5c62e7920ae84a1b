# Proposes updates of dependencies: one pull request for each group, and one for each new major version of an npm package.
version: 2
updates:
  - package-ecosystem: npm
    directory: /
    schedule: { interval: weekly }
    commit-message: { prefix: deps }
    groups:
      npm: { update-types: [minor, patch] }
  - package-ecosystem: github-actions
    directory: /
    schedule: { interval: monthly }
    commit-message: { prefix: ci }
    groups:
      actions: { patterns: ['*'] }
  - package-ecosystem: docker-compose
    directory: /examples
    schedule: { interval: monthly }
    commit-message: { prefix: examples }
    groups:
      images: { patterns: ['*'] }
