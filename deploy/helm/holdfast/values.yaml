# The image of your program, or the command holdfast for KAR and Cloudstate.
image: ghcr.io/holdfast-io/holdfast:0.1.0
imagePullSecrets: []  # such as [{name: registry}]

# Names of Secrets.
tlsSecret: ""         # with tls.crt and tls.key
tokensSecret: ""      # with tokens, the file of "holdfast token"
encryptionSecret: ""  # with keys, the file of "holdfast key"
databaseSecret: ""    # with url, that of PostgreSQL; it makes a cluster. Its other keys are files in /secrets/database

# Serve without TLS and tokens. Each pod in the network can then change everything.
insecure: false

# More than one needs databaseSecret. Set null if an autoscaler decides.
nodes: 1

# A pod that is to stop serves for this time, until no Service or load balancer sends it requests.
# More than 0 needs Kubernetes 1.30.
drainSeconds: 5

# The volume of a single node.
storage:
  size: 10Gi
  class: ""

# All state is in memory: set a request that it fits into.
resources:
  requests: {cpu: 500m, memory: 512Mi}

# Further flags of the command serve, and its environment. Others can see flags: put no secret there.
args: []
env: []

# Further volumes, as in a Pod: for --tls-client-ca or --oidc-client-secret-file, for example.
volumes: []
volumeMounts: []

# A Deployment of workers for each pool, such as {mailers: {replicas: 2, slots: 4}}. A pool can also set each
# member of workers. Leave replicas out, or set null, if an autoscaler decides: it needs a pod for every
# "slots" of sum(holdfast_pool_demand{pool="mailers"}), a metric of the nodes.
pools: {}

# The defaults of all pools.
workers:
  image: ""            # default: that of the nodes
  server: ""           # default: the Service, whose name the certificate must have
  tokenSecret: ""      # with token, which has the role worker; needed with tokensSecret
  caSecret: ""         # with ca.crt, the authority of the certificate; default: those of the image
  slots: 16            # attempts that a pod runs at the same time
  shutdownSeconds: 30  # for which attempts may finish in a pod that is to stop
  resources:
    requests: {cpu: 250m, memory: 128Mi}
  nodeSelector: {}
  tolerations: []
  args: []             # further flags of the command work
  env: []
  volumes: []
  volumeMounts: []
