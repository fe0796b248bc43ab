# The label in examples/github-actions.yml.
self-hosted-runner:
  labels: [backups]
