# The image of your program, or the command holdfast for KAR and Cloudstate.
image: ghcr.io/holdfast-io/holdfast:0.10.0
imagePullSecrets: []  # such as [{name: registry}]

# Names of Secrets.
tlsSecret: ""         # with tls.crt and tls.key
tokensSecret: ""      # with tokens, the file of "holdfast token"
encryptionSecret: ""  # with keys, the file of "holdfast key"
databaseSecret: ""    # with url, that of PostgreSQL; it makes a cluster. Its other keys are files in /secrets/database

# Serve without TLS and tokens. Each pod in the network can then change everything.
insecure: false

# More than one needs databaseSecret. Set null if an autoscaler decides: let it follow CPU usage, or the
# sum of the metrics holdfast_overload_held_calls and holdfast_overload_held_attempts.
nodes: 1

# 3 or 5 replicas keep the data on their own volumes, without a database. The number is fixed at the installation.
replicas: 0
# Replicas make their keys at the first start, so each must trust the first key that it sees for another one.
# Set this to agree, unless insecure is set. Until they have met, only they should reach their port 7071.
trustFirstKeys: false
# The ID of each pod's replica; default 1, 2, 3. A replica that has lost its volume needs a new one: [1, 2, 4].
replicaIDs: []
# Let replicas share a machine, for a trial. Nodes and replicas always prefer different machines and zones.
shareMachines: false
# The time for which a rollout of replicas waits after each pod is ready. We advise 35, so that DNS has the pod's new
# address before the next one stops; give helm a longer --timeout then. Kubernetes 1.34.3 waits, but 1.32.3 does not.
minReadySeconds: 0

# As in a Pod.
nodeSelector: {}
tolerations: []

# As in a Pod, for all pods of the chart. The operator keeps its own service account.
podAnnotations: {}
priorityClassName: ""
serviceAccountName: ""
# Set a member to null, or in a parent chart to "", to leave it out: OpenShift chooses both.
# Without any fsGroup, pods cannot read their Secrets.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  fsGroup: 65532

# A pod that is to stop serves for this time, until no Service or load balancer sends it requests: that of a node,
# a replica or the operator, and each with a sidecar. More than 0 needs Kubernetes 1.30.
drainSeconds: 5

# After every fourth crash in a row, a single node or a replica serves until its process has this age, and only then goes
# on with earlier activities. The kubelet forgets crashes after 600 s. 0 turns the pause off.
crashPauseSeconds: 660

# The volume of a single node, and of each replica.
storage:
  size: 10Gi
  class: ""

# A bucket for the files of a cluster. Once they have moved, the address cannot change or be left out.
files:
  address: ""             # such as s3://state/shop; the program needs s3.Files()
  keep: ""                # such as 7d: as long as you keep backups of the database; needed with address
  cacheSize: 10Gi         # of each node's volume for copies of the files, which ends with its pod
  cacheClass: ""          # its storage class; default: an emptyDir
  endpoint: ""            # such as https://s3.example.com; default: that of AWS
  region: ""
  keysSecret: ""          # with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY
  serviceAccountName: ""  # in place of keys: an account with a role for the bucket. Only the nodes get it

# The memory for state, such as 256MiB; the rest is on disk. Give the pod half as much again, and at least 128Mi more.
# Empty: half of the pod's limit, or of its machine.
memory: ""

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
# "slots" of sum(holdfast_pool_demand{pool="mailers"}), a metric of the nodes. With idle in place of replicas, such
# as {idle: 5m}, the operator stops the workers after that time without work, and starts one when work comes.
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

# Adds sidecars to the pods of KAR and Cloudstate, runs each StatefulService, and scales to zero. It serves all
# namespaces, so only one release in a Kubernetes cluster can have it.
operator:
  enabled: false
  image: ""        # the command holdfast, also for the sidecars; default: that of the chart's version
  server: ""       # default: the Service as RELEASE.NAMESPACE.svc, a name that the certificate must have
  tokenSecret: ""  # with token, which may read metrics; needed with tokensSecret
  caSecret: ""     # with ca.crt, the authority of the certificate; default: those of the image
  url: ""          # such as https://10.0.0.7:9443, if the API server cannot reach the operator's Service
  sidecarResources: {}  # requests and limits of added containers; default: they follow their pod
  resources:
    requests: {cpu: 50m, memory: 64Mi}
  nodeSelector: {}
  tolerations: []

# Lets the Prometheus Operator scrape each node or replica.
serviceMonitor:
  enabled: false
  labels: {}       # by which your Prometheus selects monitors
  tokenSecret: ""  # with token, which may read metrics; needed with tokensSecret
  caSecret: ""     # with ca.crt, the authority of the certificate; default: those of Prometheus
  serverName: ""   # a name in the certificate; default: that of the release
