//go:build integration

package kubetest_test

// The tests install the chart on a real API server, each release in a namespace of its own that admits only
// restricted pods.

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/cli/scaffold"
	"github.com/holdfast-io/holdfast/internal/testkit/kubetest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/internal/testkit/releasetest"
)

// secure has the values of a server with TLS and tokens.
const secure = "tlsSecret=tls,tokensSecret=tokens"

// bucket has the values of a cluster with its files in a bucket.
const bucket = secure + ",databaseSecret=d,files.address=s3://state/shop,files.keep=7d"

// defaultCrashPause is in the manifest of a single server and of replicas.
const defaultCrashPause = `{"name":"HOLDFAST_CRASH_PAUSE","value":"660s"}`

// suite has what the tests share.
type suite struct {
	*kubetest.Cluster
	chart   string
	program string // examples/counter
}

func TestChartOnKubernetes(t *testing.T) {
	kubetest.Need(t)
	s := suite{chart: kubetest.Chart(t), program: filepath.Join(t.TempDir(), "counter")}
	run(t, "go", "build", "-ldflags=-s", "-o", s.program, "../../../examples/counter")
	s.Cluster = kubetest.Start(t, monitorDefinition)
	t.Run("each variant gets its pods", s.testVariants)
	t.Run("wrong values are refused", s.testRefusals)
	t.Run("a release of the first chart is upgraded", s.testUpgrade)
	t.Run("the last release is upgraded and keeps its image", s.testUpgradeWithOldImage)
	t.Run("the values of a new project are installed", s.testProject)
	t.Run("replicas", s.testReplicas)
	t.Run("operator", s.testOperator)
}

// monitorDefinition stands for the resource of the Prometheus Operator. It checks no field.
const monitorDefinition = `
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: servicemonitors.monitoring.coreos.com}
spec:
  group: monitoring.coreos.com
  scope: Namespaced
  names: {kind: ServiceMonitor, plural: servicemonitors}
  versions:
    - {name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}
`

var variants = []struct {
	name, values string
	pods         int
	has, lacks   []string // in the manifest
}{
	{"open", "insecure=true,pools.mailers.slots=1", 2, []string{"kind: StatefulSet", "--server=http://shop:7070", defaultCrashPause},
		[]string{"PodDisruptionBudget", "affinity", "CustomResourceDefinition", "Role", "ServiceMonitor", "$("}},
	{"single", secure + ",encryptionSecret=keys,memory=256MiB,storage.class=fast,nodeSelector.disk=ssd,tolerations[0].operator=Exists", 1,
		[]string{"kind: StatefulSet", `nodeSelector: {"disk":"ssd"}`, `tolerations: [{"operator":"Exists"}]`}, []string{"--insecure", "$("}},
	{"cluster", secure + ",databaseSecret=d,nodes=3,drainSeconds=20,imagePullSecrets[0].name=pull," +
		"volumes[0].name=ca,volumes[0].secret.secretName=e,volumeMounts[0].name=ca,volumeMounts[0].mountPath=/ca", 3,
		[]string{
			"kind: Deployment", "--cluster-file=/secrets/database/url", "mountPath: /secrets/database", "preStop: {sleep: {seconds: 20 ", "GracePeriodSeconds: 65",
			`imagePullSecrets: [{"name":"pull"}]`, `"mountPath":"/ca"`, `"secretName":"e"`, "publishNotReadyAddresses: true", "PodDisruptionBudget", "preferredDuring",
		}, []string{"requiredDuring", "$(", "files", "AWS_", "CRASH_PAUSE"}}, // others can see an argument with a variable
	{"bucket", bucket + ",files.keysSecret=keys,files.endpoint=https://s3.example.com,files.region=north,env[0].name=A,env[0].value=b", 1,
		[]string{
			"--files=s3://state/shop", "--files-keep=7d", "--files-cache=/cache", "mountPath: /cache", "--files-cache-bytes=9216MiB", "sizeLimit: 10Gi",
			`{"name":"AWS_ENDPOINT_URL_S3","value":"https://s3.example.com"}`, `{"name":"AWS_REGION","value":"north"}`, `"name":"A"`,
			`{"key":"AWS_ACCESS_KEY_ID","name":"keys"}`, `{"key":"AWS_SECRET_ACCESS_KEY","name":"keys"}`,
		}, []string{"ephemeral", "$("}},
	{"bucket-role", bucket + ",files.serviceAccountName=default,serviceAccountName=other,files.cacheSize=1Ti,files.cacheClass=fast", 1,
		[]string{`serviceAccountName: "default"`, "--files-cache-bytes=943718MiB", `storageClassName: "fast"`, "storage: 1Ti"}, []string{"sizeLimit", "AWS_", "other"}},
	{"five", "insecure=true,replicas=5,shareMachines=true,env[0].name=A,env[0].value=b", 5,
		[]string{"5=shop-4.shop-all:7071", "PodDisruptionBudget", "preferredDuring", `"name":"A"`}, []string{"requiredDuring"}},
	{"short-pause", "insecure=true,crashPauseSeconds=90,minReadySeconds=35", 1, []string{`"value":"90s"`}, []string{"minReadySeconds"}},
	{"own-pause", "insecure=true,env[0].name=HOLDFAST_CRASH_PAUSE,env[0].value=5m", 1, []string{`"value":"5m"`}, []string{"660s"}},
	{"pools", secure + ",workers.tokenSecret=t,workers.caSecret=a,pools.mailers.replicas=0,pools.mailers.shutdownSeconds=600,pools.Big_PDFs.replicas=null,pools.Big_PDFs.slots=2", 2,
		[]string{
			"name: shop-mailers", "name: shop-big-pdfs", "--pool=Big_PDFs", "--server=https://shop:7070", "--slots=2", "--slots=16", "replicas: 0",
			"--shutdown-timeout=600s", "GracePeriodSeconds: 615", `secretName: "t"`, `holdfast_pool_demand{pool="mailers"}`, "spec:\n  selector:\n    matchLabels: {\"app.kubernetes.io/component\":\"big-pdfs\"",
		}, []string{"holdfast.io/idle"}},
	{"no-user", "insecure=true,podSecurityContext.runAsUser=,podSecurityContext.fsGroup=null", 1, []string{"runAsNonRoot"}, []string{"runAsUser", `"fsGroup"`}},
	{"own-user", "insecure=true,pools.a.slots=1,podSecurityContext.runAsUser=1000900000,podSecurityContext.fsGroup=7,podAnnotations.a=1,serviceAccountName=own," +
		"priorityClassName=system-cluster-critical", 2, []string{`"runAsUser":1000900000`, `"a": "1"`, `serviceAccountName: "own"`, "priorityClassName"}, []string{"65532"}},
	{"no-user", "insecure=true,pools.a.slots=1,podSecurityContext.runAsUser=null,podSecurityContext.fsGroup=null", 2, nil, []string{"runAsUser", `"fsGroup"`}},
	{"monitored", secure + ",serviceMonitor.enabled=true,serviceMonitor.tokenSecret=t,serviceMonitor.caSecret=a,serviceMonitor.labels.release=prometheus", 1,
		[]string{
			"kind: ServiceMonitor", `"release":"prometheus"`, "matchLabels: {app.kubernetes.io/name: holdfast-all,", "scheme: https", `serverName: "shop"`,
			`credentials: {name: "t", key: token}`, `secret: {name: "a", key: ca.crt}`,
		}, nil},
}

func (s suite) testVariants(t *testing.T) {
	help := map[string]string{"serve": run(t, s.program, "help"), "work": run(t, s.program, "work", "--help")}
	for _, v := range variants {
		t.Run(v.name, func(t *testing.T) {
			s.helm(t, "lint", "--strict", s.chart, "--set", v.values)
			checkTexts(t, s.install(t, v.name, s.chart, "--set", v.values), v.has, v.lacks)
			for _, p := range s.pods(t, v.name, v.pods) {
				arguments := p.Spec.Containers[0].Args
				if served := p.Metadata.Labels["app.kubernetes.io/name"] == "holdfast"; served != (arguments[0] == "serve") {
					t.Errorf("%s runs %s, and the Service selects it: %v", p.Metadata.Name, arguments[0], served)
				}
				for _, argument := range arguments[1:] {
					if name, _, _ := strings.Cut(argument[2:], "="); !regexp.MustCompile(`(?m)^  --?` + name + `\b[^-]`).MatchString(help[arguments[0]]) {
						t.Errorf("%s has no flag %s", arguments[0], name)
					}
				}
			}
		})
	}
}

func (s suite) testRefusals(t *testing.T) {
	const open, operator = "insecure=true,", "insecure=true,operator.enabled=true,"
	for _, c := range [][2]string{
		{"operator.enabled=true", "set tlsSecret"},
		{secure + ",nodes=2", "need PostgreSQL"},
		{secure + ",pools.mailers.slots=1", "set workers.tokenSecret"},
		{secure + ",replicas=3", "set trustFirstKeys=true"},
		{secure + ",operator.enabled=true", "set operator.tokenSecret"},
		{secure + ",serviceMonitor.enabled=true", "set serviceMonitor.tokenSecret"},
		{open + "replicas=2", "replicas is 2: want 3 or 5"},
		{open + "replicas=three", "replicas is three"},
		{open + "replicas=3,databaseSecret=d", "replicas need no database"},
		{open + "replicas=3,nodes=0", "nodes is 0"},
		{open + "replicas=3,replicaIDs={1,2,2}", "replicaIDs is [1 2 2]"},
		{open + "replicaIDs={1,2,3}", "each of the 0 replicas"},
		{open + "pools.mailers.slot=1", "pools.mailers.slot is unknown"},
		{open + "pools.a_b.slots=1,pools.a-b.slots=1", "would both be the Deployment shop-a-b"},
		{open + "pools.mailers.idle=5m", "set operator.enabled=true"},
		{open + "tlsSecrett=a", "tlsSecrett is unknown"},
		{open + "storage.clas=a", "storage.clas is unknown"},
		{open + "files.adress=s3://a", "files.adress is unknown"},
		{open + "files.keysSecret=keys", "files.keysSecret is set without files.address"},
		{bucket + ",databaseSecret=", "only a cluster keeps files"},
		{bucket + ",files.address=state/shop", "files.address is invalid"},
		{bucket + ",files.keep=", "files.keep is missing"},
		{bucket + ",files.keep=7", "files.keep is 7"},
		{bucket + ",files.cacheSize=10GB", "files.cacheSize is 10GB"},
		{bucket + ",files.endpoint=s3.example.com", "files.endpoint is invalid"},
		{"insecure=no", `insecure is "no"`},
		{open + "drainSeconds=5s", "drainSeconds is 5s"},
		{open + "crashPauseSeconds=11m", "crashPauseSeconds is 11m"},
		{open + "replicas=3,minReadySeconds=-1", "minReadySeconds is -1"},
		{open + "pools.a.resources.limit.cpu=1", "pools.a.resources.limit is unknown"},
		{open + "workers.resources.limits.memroy=1Gi", "limits.memroy is unknown"},
		{operator + "operator.sidecarResources.limits.memory=1GB", "memory is 1GB"},
		{open + "workers.slot=1", "workers.slot is unknown"},
		{open + "podSecurityContext.user=1", "podSecurityContext.user is unknown"},
		{open + "operator.enable=true", "operator.enable is unknown"},
		{open + "serviceMonitor.label=a", "serviceMonitor.label is unknown"},
		{operator + "pools.mailers.idle=300", "pools.mailers.idle is 300"},
		{operator + "pools.mailers.idle=0s", "pools.mailers.idle is 0s"},
		{operator + "pools.mailers.idle=5m,pools.mailers.replicas=0", "leave out replicas"},
		{operator + "pools.operator.slots=1", "and the operator would both be"},
		{operator + "operator.url=http://127.0.0.1:9443", `operator.url is "http://127.0.0.1:9443"`},
	} {
		s.refused(t, c[1], "template", "shop", s.chart, "--set", c[0])
	}
	s.refused(t, "needs Kubernetes 1.30", "template", "shop", s.chart, "--set", secure, "--kube-version=1.29.0")
	s.helm(t, "template", "shop", s.chart, "--set", secure+",drainSeconds=0", "--kube-version=1.29.0")
	s.refused(t, "needs Kubernetes 1.28", "template", "shop", s.chart, "--set", operator+"drainSeconds=0", "--kube-version=1.27.0")
}

// With --reuse-values, the templates get none of the defaults that were added since.
func (s suite) testUpgrade(t *testing.T) {
	old := chartIn(releasetest.CheckOut(t))
	for namespace, values := range map[string]string{"old-single": secure, "old-cluster": secure + ",databaseSecret=d,nodes=2"} {
		before := names(t, s.install(t, namespace, old, "--set", values))
		s.install(t, namespace, s.chart, "--reuse-values")
		after := names(t, s.install(t, namespace, s.chart, "--set", values))
		for _, name := range before {
			if !slices.Contains(after, name) {
				t.Errorf("%s: the upgrade has removed %s", namespace, name)
			}
		}
	}
	replicas := []string{"upgrade", "shop", s.chart, "--set", "insecure=true,replicas=3", "--namespace"}
	s.refused(t, "replicas cannot change from 0 to 3", append(replicas, "old-single")...)
	s.refused(t, "a cluster cannot become replicas", append(replicas, "old-cluster")...)

	cluster := secure + ",databaseSecret=d"
	s.refused(t, "databaseSecret cannot be added", "upgrade", "shop", s.chart, "--namespace", "old-single", "--set", cluster)
	s.refused(t, "databaseSecret cannot be removed", "upgrade", "shop", s.chart, "--namespace", "old-cluster", "--set", secure)
	s.install(t, "old-cluster", s.chart, "--set", secure+",databaseSecret=renamed")
	must(t, s.Delete("/apis/apps/v1/namespaces/old-single/statefulsets/shop"))
	s.install(t, "old-single", s.chart, "--set", cluster)

	// A workload of the user may have the release's name.
	must(t, s.Apply("{apiVersion: v1, kind: Namespace, metadata: {name: namesake}}"))
	must(t, s.Apply(`{apiVersion: apps/v1, kind: Deployment, metadata: {namespace: namesake, name: shop}, spec: {replicas: 0,
  selector: {matchLabels: {app: shop}}, template: {metadata: {labels: {app: shop}}, spec: {containers: [{name: shop, image: shop}]}}}}`))
	s.install(t, "namesake", s.chart, "--set", secure)
}

func (s suite) testProject(t *testing.T) {
	project := scaffold.Project{Dir: filepath.Join(t.TempDir(), "my_shop"), Version: "v0.1.0"}
	_, err := project.Write()
	must(t, err)
	values := filepath.Join(project.Dir, "values.yaml")
	checkTexts(t, s.install(t, "project", s.chart, "--values", values), []string{`image: "my-shop:1"`, `secretName: "my-shop-tls"`, "--memory=256MiB"}, nil)
	s.pods(t, "project", 1)
	text, err := os.ReadFile(values)
	must(t, err)
	must(t, os.WriteFile(values, regexp.MustCompile(`(?m)^# (\w+: )`).ReplaceAll(text, []byte("$1")), 0o600))
	checkTexts(t, s.helm(t, "template", "shop", s.chart, "--values", values), []string{"--replicas=", "minReadySeconds: 35"}, nil)
}

// install installs or upgrades the release shop in a namespace, and returns its manifest.
func (s suite) install(t *testing.T, namespace, chart string, arguments ...string) string {
	t.Helper()
	must(t, s.Apply("{apiVersion: v1, kind: Namespace, metadata: {name: "+namespace+", labels: {pod-security.kubernetes.io/enforce: restricted}}}"))
	var release struct{ Manifest string }
	must(t, json.Unmarshal([]byte(s.helm(t, append([]string{"upgrade", "--install", "shop", chart, "--namespace", namespace, "--output=json"}, arguments...)...)), &release))
	return release.Manifest
}

func (s suite) helm(t *testing.T, arguments ...string) string {
	t.Helper()
	output, err := s.Helm(arguments...)
	if err != nil {
		t.Fatalf("%v\n%s", err, output)
	}
	return output
}

func (s suite) refused(t *testing.T, want string, arguments ...string) {
	t.Helper()
	if _, err := s.Helm(arguments...); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("%q: got %v, want %q", arguments, err, want)
	}
}

type pod struct {
	Metadata struct {
		Name   string
		Labels map[string]string
	}
	Spec struct {
		Hostname, Subdomain string
		Containers          []struct {
			Args []string
			Env  []struct {
				Name      string
				Value     string
				ValueFrom struct{ FieldRef struct{ FieldPath string } }
			}
		}
	}
}

// pods waits for the pods of a namespace, and returns them by name.
func (s suite) pods(t *testing.T, namespace string, count int) []pod {
	t.Helper()
	var list struct{ Items []pod }
	eventually(t, "the pods exist", func() bool {
		list.Items = nil
		must(t, s.Get("/api/v1/namespaces/"+namespace+"/pods", &list))
		return len(list.Items) == count
	})
	return list.Items
}

// names returns the kind and name of each object in a manifest.
func names(t *testing.T, manifest string) (list []string) {
	documents, err := kubetest.Documents(manifest)
	must(t, err)
	for _, document := range documents {
		var object struct {
			Kind     string
			Metadata struct{ Name string }
		}
		must(t, json.Unmarshal(document, &object))
		list = append(list, object.Kind+" "+object.Metadata.Name)
	}
	return list
}

func checkTexts(t *testing.T, manifest string, has, lacks []string) {
	t.Helper()
	for _, text := range slices.Concat(has, lacks) {
		if got, want := strings.Contains(manifest, text), slices.Contains(has, text); got != want {
			t.Errorf("the manifest has %q: got %v, want %v", text, got, want)
		}
	}
}

// eventually polls slowly, because each request costs the API server time.
func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	livetest.Eventually(t, what, func() bool {
		ok := holds()
		if !ok {
			time.Sleep(50 * time.Millisecond)
		}
		return ok
	})
}

func run(t *testing.T, program string, arguments ...string) string {
	t.Helper()
	output, err := exec.CommandContext(t.Context(), program, arguments...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s %q: %v\n%s", program, arguments, err, output)
	}
	return string(output)
}

func must(t *testing.T, err error) {
	if t.Helper(); err != nil {
		t.Fatal(err)
	}
}
