//go:build integration

package kubernetes

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/holdfast-io/holdfast/internal/cli/kubernetes/kube"
	"github.com/holdfast-io/holdfast/internal/testkit/kubetest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

type suite struct {
	*kubetest.Cluster
	tokenFile string
	log       *livetest.Buffer
	address   string // of the first operator, which has the webhook
	asked     *onlyDemand
}

// onlyDemand stands for a Holdfast server that is down. It records whether a request could have changed it.
type onlyDemand struct{ other atomic.Bool }

func (d *onlyDemand) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method != http.MethodGet {
		d.other.Store(true)
	}
	return nil, errors.New("down")
}

func TestOperatorOnKubernetes(t *testing.T) {
	s := suite{Cluster: kubetest.Start(t, kubetest.Definitions(t)), log: new(livetest.Buffer), asked: new(onlyDemand)}
	listener := livetest.Listen(t)
	s.address = listener.Addr().String()
	s.install(t)
	must(t, s.Apply("{apiVersion: v1, kind: Namespace, metadata: {name: shop}}"))
	s.tokenFile = s.TokenFile("default", "holdfast-operator")
	defer func() {
		if t.Failed() {
			t.Log(s.log)
		}
	}()
	stop := s.start(t, listener, "holdfast:1")
	s.awaitAnswer(t, s.address, "/readyz", "ok")
	livetest.Eventually(t, "the API server calls the webhook", func() bool {
		_, err := s.Do(http.MethodPost, pods+"?dryRun=All", "", `{"metadata":{"name":"a","labels":{"app":"a"},"annotations":{"cloudstate.io/enabled":"true"}},
			"spec":{"containers":[{"name":"a","image":"a"}]}}`)
		return err == nil
	})
	t.Run("services", func(t *testing.T) {
		for name, test := range map[string]func(*testing.T){
			"life": s.testLife, "repair": s.testRepair, "conflict": s.testConflict, "reasons": s.testReasons, "idle": s.testIdle, "spread": s.testSpread,
			"guide": s.testManifestOfTheGuide,
		} {
			t.Run(name, func(t *testing.T) { t.Parallel(); test(t) })
		}
	})
	t.Run("policies", s.testPolicies)
	t.Run("pods", s.testPods)
	t.Run("certificate", s.testCertificate)
	t.Run("rolling update", func(t *testing.T) { s.testRollingUpdate(t, stop) })
	if strings.Contains(s.log.String(), "serviceaccount:") || s.asked.other.Load() {
		t.Error("the operator lacks a right, or has sent a change to the Holdfast server")
	}
}

func (s suite) install(t *testing.T) {
	_, err := s.Helm("upgrade", "--install", "holdfast", kubetest.Chart(t), "--set", "insecure=true,operator.enabled=true,operator.url=https://"+s.address)
	must(t, err)
}

// start runs an operator until the test ends, or stop is called.
func (s suite) start(t *testing.T, listener net.Listener, image string) (stop func()) {
	log := slog.New(slog.NewTextHandler(s.log, nil)).With("image", image)
	client, err := kube.New(kube.Config{Server: s.URL, TokenFile: s.tokenFile, CAFile: s.CAFile, Log: log})
	must(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() {
		ended <- Run(ctx, Config{Namespace: "default", Name: "holdfast-operator", Hosts: []string{"127.0.0.1"}, Image: image, Server: "127.0.0.1:1",
			Insecure: true, DrainSeconds: 5, Client: client, HTTP: &http.Client{Transport: s.asked}, Log: log}, listener)
	}()
	stop = sync.OnceFunc(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
		client.Close()
	})
	t.Cleanup(stop)
	return stop
}

// read returns an object with sorted members and without managedFields, or an error's text.
func (s suite) read(path string) string {
	var o object
	if err := s.Get(path, &o); err != nil {
		return err.Error()
	}
	delete(member(o, "metadata"), "managedFields")
	text, _ := json.Marshal(o)
	return string(text)
}

func (s suite) await(t *testing.T, path string, parts ...string) {
	t.Helper()
	await(t, func() string { return s.read(path) }, parts...)
}

// awaitAnswer asks an operator as a client that trusts the registration's bundle.
func (s suite) awaitAnswer(t *testing.T, address, path string, parts ...string) {
	t.Helper()
	await(t, func() string {
		var r struct {
			Webhooks []struct{ ClientConfig struct{ CABundle []byte } }
		}
		must(t, s.Get(ownRegistration, &r))
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM(r.Webhooks[len(r.Webhooks)-1].ClientConfig.CABundle)
		return fetch(address, path, &tls.Config{RootCAs: roots, ServerName: "holdfast-operator.default.svc"})
	}, append(parts, "200 OK")...)
}

func (s suite) patch(t *testing.T, path, patch string) {
	t.Helper()
	_, err := s.Do(http.MethodPatch, path, "application/merge-patch+json", patch)
	must(t, err)
}

func (s suite) metadata(t *testing.T, path string) kube.Metadata {
	t.Helper()
	var o observed
	must(t, s.Get(path, &o))
	return o.Metadata
}

func manifest(name, annotations, spec string) string {
	return fmt.Sprintf("{apiVersion: cloudstate.io/v1alpha1, kind: StatefulService, metadata: {namespace: shop, name: %s, annotations: {%s}}, spec: {%s}}",
		name, annotations, cmp.Or(spec, "containers: [{image: cart}]"))
}

// runPods acts as a kubelet for the pods of a StatefulService, until its status is ready.
func (s suite) runPods(t *testing.T, name string, parts ...string) {
	t.Helper()
	await(t, func() string {
		var list struct {
			Items []struct {
				Metadata kube.Metadata
				Status   struct{ Phase string }
			}
		}
		must(t, s.Get(pods, &list))
		for _, pod := range list.Items {
			if strings.HasPrefix(pod.Metadata.Name, name+"-") && pod.Status.Phase != "Running" {
				s.Do(http.MethodPatch, pods+"/"+pod.Metadata.Name+"/status", "application/merge-patch+json",
					`{"status":{"phase":"Running","conditions":[{"type":"Ready","status":"True","lastTransitionTime":"2000-01-01T00:00:00Z"}]}}`)
			}
		}
		return s.read(resources + name)
	}, append(parts, `"summary":"Ready"`, `"status":"True","type":"Ready"`)...)
}

func (s suite) testLife(t *testing.T) {
	must(t, s.Apply(manifest("cart", "", `storeConfig: {statefulStore: {name: store}, database: carts}, serviceAccountName: cart, sidecarResources: {requests: {cpu: 400m}},
		containers: [{image: "cart:1", env: [{name: DEBUG, value: all}]}]`)))
	s.await(t, resources+"cart", `"summary":"Waiting"`, "has 1: 1 up to date, 0 ready", `"ignored":["storeConfig"]`, `"app":"shop.cart"`)
	s.await(t, services+"cart", `"name":"http2","port":80,"protocol":"TCP","targetPort":8013`,
		`"name":"grpc","port":8013,"protocol":"TCP","targetPort":8013`,
		`"name":"metrics","port":9090,"protocol":"TCP","targetPort":8013`, `"selector":{"holdfast.io/proxy-of":"cart"}`)
	s.await(t, pods+"?labelSelector=holdfast.io/proxy-of=cart,cloudstate.io/stateful-service=cart",
		`"--app=shop.cart"`, `"--listen=:8013"`, `"cpu":"400m"`, `"name":"PORT","value":"8080"`, `"name":"user-function"`, `"serviceAccountName":"cart"`)
	s.runPods(t, "cart")

	s.patch(t, resources+"cart/scale", `{"spec":{"replicas":2}}`)
	s.runPods(t, "cart", `"readyReplicas":2`)
	s.await(t, resources+"cart/scale", `"status":{"replicas":2,"selector":"cloudstate.io/stateful-service=cart"}`)

	must(t, s.Apply(manifest("cart", "", `replicas: 0, containers: [{image: "cart:2"}]`)))
	s.await(t, deployments+"cart", `"image":"cart:2"`, "!DEBUG", "!serviceAccount")
	s.await(t, resources+"cart", `"summary":"Stopped"`, "!ignored")

	_, err := s.Do(http.MethodDelete, resources+"cart", "", `{"propagationPolicy":"Foreground"}`)
	must(t, err)
	for _, collection := range []string{resources, deployments, services} {
		s.await(t, collection+"cart", "404: ")
	}
}

func (s suite) testRepair(t *testing.T) {
	must(t, s.Apply(manifest("mend", "", `replicas: 0, containers: [{image: cart}]`)))
	s.await(t, resources+"mend", `"summary":"Stopped"`)
	s.patch(t, deployments+"mend", `{"metadata":{"labels":null},"spec":{"replicas":1,"template":{"metadata":{"annotations":{"cloudstate.io/enabled":null,"restartedAt":"noon"}},
		"spec":{"hostname":"other","containers":[{"name":"other","image":"other"}]}}}}`)
	s.await(t, deployments+"mend", `"replicas":0`, `"cloudstate.io/enabled":"true","restartedAt":"noon"`, `"labels":{"cloudstate.io/stateful-service":"mend"}`, `!"other"`)
	s.patch(t, services+"mend", `{"spec":{"type":"NodePort","selector":{"other":"other"},"ports":[{"port":81,"nodePort":30123}]}}`)
	s.await(t, services+"mend", `"nodePort":30123,"port":80,`, `"type":"NodePort"`, `!"other"`)

	service := s.metadata(t, services+"mend")
	for _, path := range []string{deployments + "mend", services + "mend"} {
		if now := s.metadata(t, services+"mend"); now.ResourceVersion != service.ResourceVersion {
			t.Error("a Service that was in order has changed")
		}
		old := s.metadata(t, path)
		must(t, s.Delete(path))
		s.await(t, path, `"ownerReferences"`, "!"+old.UID)
		s.await(t, deployments+"mend", `"observedGeneration":1`)
	}
}

func (s suite) testConflict(t *testing.T) {
	const foreign = `{apiVersion: v1, kind: Service, metadata: {namespace: shop, name: %s, labels: {%s}}, spec: {ports: [{port: 1}]}}`
	must(t, s.Apply(fmt.Sprintf(foreign, "taken", "")))
	must(t, s.Apply(fmt.Sprintf(foreign, "taken-function", "cloudstate.io/stateful-service: taken")))
	public, private := s.read(services+"taken"), s.read(services+"taken-function")
	must(t, s.Apply(manifest("taken", "", "")))
	s.await(t, resources+"taken", `"summary":"Conflict"`, "Service taken exists, and does not belong")
	s.await(t, deployments+"taken", "404: ")
	s.await(t, services+"taken", public)

	must(t, s.Delete(services+"taken"))
	s.runPods(t, "taken") // the other Service is in the way of the idle shape only
	must(t, s.Apply(manifest("taken", "holdfast.io/idle: 5m", "")))
	s.await(t, resources+"taken", `"summary":"Conflict"`, "Service taken-function exists", `"readyReplicas":1`)
	s.await(t, deployments+"taken", "cloudstate.io/enabled")
	s.await(t, services+"taken-function", private)

	must(t, s.Apply(manifest("taken", "", "")))
	s.runPods(t, "taken")
	s.patch(t, deployments+"taken", `{"metadata":{"ownerReferences":null},"spec":{"replicas":0}}`)
	s.await(t, resources+"taken", `"summary":"Conflict"`, "Deployment taken exists")
	s.await(t, deployments+"taken", `"replicas":0`, "!ownerReferences")
}

func (s suite) testReasons(t *testing.T) {
	for spec, want := range map[string]string{
		"containers: [{image: cart, envs: []}]":                                 `unknown field \"spec.template.spec.containers[0].envs\"`,
		"containers: [{image: cart, volumeMounts: [{name: a, mountPath: /a}]}]": `volumeMounts[0].name: Not found: \"a\"`,
		"containers: [{image: cart}], priorityClassName: absent":                "cannot make its pods: pods",
	} {
		must(t, s.Apply(manifest("wrong", "", spec)))
		s.await(t, resources+"wrong", `"summary":"Failed"`, `"reason":"Failed","status":"False"`, want)
	}
	if err := s.Apply(manifest("wrong", "holdfast.io/idle: soon", "")); err == nil || !strings.Contains(err.Error(), `holdfast.io/idle is "soon"`) {
		t.Errorf("got %v, want a refusal of the annotation", err)
	}
}

func (s suite) testIdle(t *testing.T) {
	must(t, s.Apply(manifest("lazy", "", "")))
	s.runPods(t, "lazy")
	public := s.read(services + "lazy")
	const policies = "/apis/networking.k8s.io/v1/namespaces/shop/networkpolicies/"
	s.await(t, policies+"lazy-proxy-only", "404: ")
	must(t, s.Apply("{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {namespace: shop, name: lazy-function}, spec: {podSelector: {}}}"))
	own := s.read(policies + "lazy-function")

	must(t, s.Apply(manifest("lazy", "holdfast.io/idle: 1h", "")))
	s.await(t, deployments+"lazy", `"holdfast.io/demand":"cloudstate/shop.lazy","holdfast.io/idle":"1h"`, "!cloudstate.io/enabled", "!proxy-of")
	s.await(t, deployments+"lazy-proxy", `"--app=shop.lazy"`, `"--user-function=lazy-function.shop.svc:8080"`, `"--idle=1h0m0s"`, `"holdfast.io/proxy-of":"lazy"`)
	s.await(t, services+"lazy-function", `"targetPort":8080`, `"selector":{"cloudstate.io/stateful-service":"lazy","holdfast.io/alone":"function"}`)
	s.await(t, pods+"?labelSelector=cloudstate.io/stateful-service=lazy,holdfast.io/alone=function", `"value":"0.0.0.0"`, "!cloudstate-sidecar")
	s.await(t, resources+"lazy", `"summary":"Waiting"`)
	s.runPods(t, "lazy")

	const guard = `"spec":{"ingress":[{"from":[{"podSelector":{"matchLabels":{"holdfast.io/proxy-of":"lazy"}}}]}],` +
		`"podSelector":{"matchLabels":{"cloudstate.io/stateful-service":"lazy","holdfast.io/alone":"function"}},"policyTypes":["Ingress"]}`
	s.await(t, policies+"lazy-proxy-only", guard)
	must(t, s.Delete(policies+"lazy-proxy-only"))
	s.await(t, policies+"lazy-proxy-only", guard)

	s.patch(t, deployments+"lazy/scale", `{"spec":{"replicas":0}}`) // as the scaler does
	s.await(t, resources+"lazy", `"summary":"Ready"`, "the function is idle")
	must(t, s.Apply(manifest("lazy", "holdfast.io/idle: 2h", "replicas: 2, containers: [{image: cart}]")))
	s.await(t, resources+"lazy", `"ignored":["replicas"]`)
	s.await(t, deployments+"lazy-extra", "404: ")
	s.await(t, deployments+"lazy", `"holdfast.io/idle":"2h"`, `"replicas":0`)

	must(t, s.Apply(manifest("lazy", "", "")))
	s.await(t, resources+"lazy", "Deployment lazy wants 1 pods and has 1: 1 up to date, 0 ready")
	s.await(t, deployments+"lazy-proxy", `"readyReplicas":1`) // until a sidecar is ready
	s.runPods(t, "lazy")
	s.await(t, deployments+"lazy", "cloudstate.io/enabled", "!holdfast.io/idle", "!holdfast.io/demand", "!minReadySeconds")
	s.await(t, deployments+"lazy-proxy", "404: ")
	s.await(t, services+"lazy-function", "404: ")
	s.await(t, policies+"lazy-proxy-only", "404: ")
	s.await(t, policies+"lazy-function", own)
	s.await(t, services+"lazy", public)
}

func (s suite) testSpread(t *testing.T) {
	const spread, idle, three = `holdfast.io/spread: "true", `, "holdfast.io/idle: 1h", "replicas: 3, containers: [{image: cart}]"
	const functions = pods + "?labelSelector=cloudstate.io/stateful-service=wide"

	must(t, s.Apply(manifest("wide", spread, three)))
	s.runPods(t, "wide", `"readyReplicas":3`)
	s.await(t, functions, `"--spread"`)
	s.await(t, deployments+"wide-extra", "404: ")

	// With both annotations, one of the three replicas scales to zero.
	must(t, s.Apply(manifest("wide", spread+idle, three)))
	s.await(t, deployments+"wide-proxy", `"--spread"`, `"--idle=1h0m0s"`)
	s.await(t, deployments+"wide-extra", `"replicas":2`, "!holdfast.io/idle")
	s.await(t, resources+"wide", `"summary":"Waiting"`, "Deployment wide-extra wants 2 pods")
	s.await(t, deployments+"wide", `"readyReplicas":3`, `"generation":1,`) // unchanged while no replacement is ready
	s.await(t, functions+",holdfast.io/extra", `"--spread"`, `"--app=shop.wide"`, `"--listen=:8013"`, "!--idle", "!proxy-of", "!holdfast.io/alone", "!0.0.0.0")
	s.runPods(t, "wide", `"readyReplicas":3`, "!ignored")
	s.await(t, deployments+"wide/scale", `"spec":{"replicas":1}`)

	s.patch(t, resources+"wide/scale", `{"spec":{"replicas":4}}`) // as an autoscaler does
	s.runPods(t, "wide", `"observedGeneration":2`, `"readyReplicas":4`)
	s.await(t, resources+"wide/scale", `"status":{"replicas":4,"selector":"cloudstate.io/stateful-service=wide"}`)
	s.patch(t, resources+"wide/scale", `{"spec":{"replicas":5}}`)
	s.await(t, resources+"wide", `"summary":"Waiting"`, "Deployment wide-extra wants 4 pods")

	s.patch(t, resources+"wide/scale", `{"spec":{"replicas":1}}`)
	s.patch(t, deployments+"wide/scale", `{"spec":{"replicas":0}}`) // as the scaler does
	s.await(t, resources+"wide", `"summary":"Ready"`, "the function is idle")
	s.await(t, functions, `"items":[]`)

	s.patch(t, resources+"wide/scale", `{"spec":{"replicas":0}}`)
	s.await(t, resources+"wide", `"summary":"Stopped"`)
	s.await(t, deployments+"wide-proxy", "404: ")

	must(t, s.Apply(manifest("wide", spread+idle, three)))
	s.runPods(t, "wide", `"readyReplicas":2`, "!the function is idle")
	must(t, s.Apply(manifest("wide", idle, three)))
	s.await(t, deployments+"wide-extra", "404: ")
	s.await(t, deployments+"wide-proxy", "--idle", "!--spread")
	s.await(t, resources+"wide", `"ignored":["replicas"]`)
}

func (s suite) testManifestOfTheGuide(t *testing.T) {
	page, err := os.ReadFile("../../../docs/cloudstate/scaling.md")
	must(t, err)
	_, block, _ := strings.Cut(string(page), "```yaml\n")
	block, _, _ = strings.Cut(block, "```")

	must(t, s.Apply(strings.NewReplacer("cart", "grown", "metadata:\n", "metadata:\n  namespace: shop\n").Replace(block)))

	s.runPods(t, "grown", "!ignored")
	s.await(t, "/apis/autoscaling/v2/namespaces/shop/horizontalpodautoscalers/grown", `"container":"user-function"`)
	s.await(t, deployments+"grown-extra", `"name":"user-function"`, `"cpu":"500m"`)
}

func (s suite) testCertificate(t *testing.T) {
	secret := s.metadata(t, ownSecret)
	_, err := s.Do(http.MethodPatch, ownRegistration, "application/json-patch+json", `[{"op":"remove","path":"/webhooks/0/clientConfig/caBundle"}]`)
	must(t, err)
	await(t, func() string { return strings.Split(s.read(ownRegistration), `"name":"kar`)[0] }, "caBundle")
	if s.install(t); s.metadata(t, ownSecret).ResourceVersion != secret.ResourceVersion {
		t.Error("helm upgrade has changed the Secret")
	}
	s.awaitAnswer(t, s.address, "/readyz")

	var old struct{ Data map[string]string }
	must(t, s.Get(ownSecret, &old))
	s.patch(t, ownSecret, `{"data":null}`)
	s.await(t, ownRegistration, "caBundle", "!"+old.Data["ca.crt"])
	s.awaitAnswer(t, s.address, "/metrics", "holdfast_operator_leader 1", `holdfast_operator_stateful_services{summary="Conflict"} 1`, `holdfast_operator_admission_seconds_count{code="200"}`)
}

// The two operators want different images for the proxy, so they would undo each other's changes without the Lease.
func (s suite) testRollingUpdate(t *testing.T, stopFirst func()) {
	secret, listener := s.metadata(t, ownSecret), livetest.Listen(t)
	s.start(t, listener, "holdfast:2")
	s.awaitAnswer(t, listener.Addr().String(), "/readyz")
	must(t, s.Apply(manifest("late", "holdfast.io/idle: 1h", "")))
	s.runPods(t, "late")
	s.await(t, deployments+"late-proxy", `"image":"holdfast:1"`, `"deployment.kubernetes.io/revision":"1"`)
	s.awaitAnswer(t, s.address, "/readyz")
	stopFirst()
	s.await(t, deployments+"late-proxy", `"image":"holdfast:2"`, `"deployment.kubernetes.io/revision":"2"`)
	if s.metadata(t, ownSecret).ResourceVersion != secret.ResourceVersion {
		t.Error("the second operator has changed the Secret")
	}
}
