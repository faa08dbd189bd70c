//go:build integration

package scale_test

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/holdfast-io/holdfast/internal/cli/karcli"
	"github.com/holdfast-io/holdfast/internal/cli/kubernetes/kube"
	"github.com/holdfast-io/holdfast/internal/cli/kubernetes/scale"
	"github.com/holdfast-io/holdfast/internal/testkit/kubetest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// manifest has a Deployment for KAR, and only the rights that the scaler needs.
const manifest = `
apiVersion: apps/v1
kind: Deployment
metadata: {name: hello, annotations: {holdfast.io/idle: 1s}}
spec:
  selector: {matchLabels: {name: hello}}
  template:
    metadata: {labels: {name: hello}, annotations: {kar.ibm.com/app: hello, kar.ibm.com/service: greeter}}
    spec: {containers: [{name: hello, image: hello}]}
---
{apiVersion: v1, kind: ServiceAccount, metadata: {name: scaler}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: scaler}
rules:
  - {apiGroups: [apps], resources: [deployments], verbs: [get, list, watch]}
  - {apiGroups: [apps], resources: [deployments/scale], verbs: [patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: scaler}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: scaler}
subjects: [{kind: ServiceAccount, namespace: default, name: scaler}]
`

// The test is the kubelet: it runs a sidecar while the Deployment has a pod.
func TestApplicationScalesToZeroAndBackOnKubernetes(t *testing.T) {
	c := kubetest.Start(t, manifest)
	var log livetest.Buffer
	logger := slog.New(slog.NewTextHandler(&log, nil))
	t.Cleanup(func() { t.Log(&log) })
	s, err := server.New(server.Config{WithoutApp: true, Frontends: []server.Frontend{server.KAR(server.KARConfig{})}, DataDir: t.TempDir(),
		Partitions: 2, Listen: "127.0.0.1:0", Logger: logger})
	if err != nil {
		t.Fatal(err)
	}
	client, err := kube.New(kube.Config{Server: c.URL, CAFile: c.CAFile, TokenFile: c.TokenFile("default", "scaler"), Log: logger})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	livetest.Serve(t, s)
	checkStaleVersionIsRefused(t, client)
	inBackground(t, func(ctx context.Context) {
		scale.Run(ctx, scale.Config{Client: client, Server: s.Addr(), HTTP: http.DefaultClient, Log: logger, Metrics: scale.NewMetrics(prometheus.NewRegistry())})
	})
	application := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, "answer to ", r.URL.Path) }))
	defer application.Close()
	address, _ := url.Parse(application.URL)
	kar := func(ctx context.Context, command string, rest ...string) int {
		return karcli.Run(ctx, karcli.Process{Arguments: append([]string{command, "-app", "default.hello", "-server", s.Addr()}, rest...),
			Getenv: func(string) string { return "" }, Stdout: &log, Stderr: &log})
	}
	awaitPods(t, c, 0)
	for _, path := range []string{"/first", "/second"} {
		answered := make(chan int, 1)
		inBackground(t, func(ctx context.Context) { answered <- kar(ctx, "rest", "GET", "greeter", path) })
		awaitPods(t, c, 1)
		stop := inBackground(t, func(ctx context.Context) {
			kar(ctx, "run", "-service", "greeter", "-hostname", address.Hostname(), "-app_port", address.Port())
		})
		if code := <-answered; code != 0 || !strings.Contains(log.String(), "answer to "+path) {
			t.Fatalf("%s: got exit code %d, want an answer", path, code)
		}
		awaitPods(t, c, 0)
		stop()
	}
}

// checkStaleVersionIsRefused checks the rule of the API server that keeps an autoscaler's choice.
func checkStaleVersionIsRefused(t *testing.T, client *kube.Client) {
	patch := map[string]any{"metadata": kube.Metadata{ResourceVersion: "1"}, "spec": map[string]int{"replicas": 0}}
	var err error
	livetest.Eventually(t, "the rights count", func() bool {
		err = client.Merge(t.Context(), "/apis/apps/v1/namespaces/default/deployments/hello/scale", patch, nil)
		return kube.Code(err) != http.StatusForbidden
	})
	if kube.Code(err) != http.StatusConflict {
		t.Fatalf("got %v for a stale version, want a conflict", err)
	}
}

func inBackground(t *testing.T, run func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { run(ctx) })
	stop = func() { cancel(); running.Wait() }
	t.Cleanup(stop)
	return stop
}

func awaitPods(t *testing.T, c *kubetest.Cluster, want int) {
	t.Helper()
	livetest.Eventually(t, fmt.Sprint(want, " pods"), func() bool {
		time.Sleep(50 * time.Millisecond) // the API server needs the processors
		var d struct{ Spec, Status struct{ Replicas int } }
		return c.Get("/apis/apps/v1/namespaces/default/deployments/hello", &d) == nil && d.Spec.Replicas == want && d.Status.Replicas == want
	})
}
