# Values for Holdfast's chart, whose own values.yaml explains all of them:
#
#   helm upgrade --install RELEASE ../holdfast/deploy/helm/holdfast --values values.yaml
image: RELEASE:1

tlsSecret: RELEASE-tls        # kubectl create secret tls RELEASE-tls --cert cert.pem --key key.pem
tokensSecret: RELEASE-tokens  # kubectl create secret generic RELEASE-tokens --from-file tokens

storage: {size: 10Gi}
memory: 256MiB
resources:
  requests: {cpu: 500m, memory: 512Mi}
  limits: {memory: 512Mi}

# To survive the loss of a machine, set these before the first installation:
# replicas: 3
# trustFirstKeys: true

# With replicas, let a rollout wait until DNS has each pod's new address, and give helm --timeout 10m.
# Kubernetes 1.34.3 waits, but 1.32.3 does not.
# minReadySeconds: 35
