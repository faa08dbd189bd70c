//go:build integration && linux

package guest

import (
	"encoding/json"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/kubetest"
)

// cluster is Kubernetes with the guest as its only node.
type cluster struct {
	*kubetest.Cluster
	guest   *machine
	witness *witness
}

// part is a subtest that needs no other.
type part struct {
	name string
	run  func(*testing.T)
}

func testKubelet(t *testing.T, m *machine, w *witness) {
	c := cluster{kubetest.StartForKubelet(t, hostIP), m, w}
	defer m.explain(t, "journalctl --lines=60 --no-hostname | cut -c -400")
	c.join(t)

	// The crash pause takes eleven minutes, so the other parts run meanwhile.
	paused := &crashes{cluster: c}
	for _, p := range fulltest.Sample(t, 1, []part{
		{"crashes bring a pause", paused.testPause},
		{"a rollout of replicas loses nothing", c.testRollout},
		{"the operator", c.testOperator},
	}) {
		t.Run(p.name, p.run)
	}

	// A shorter pause would show nothing: a kubelet forgets crashes after ten minutes, and has no setting for that.
	if paused.pause != nil && fulltest.Long() {
		t.Run("crashes are forgotten after the pause", paused.testAfterPause)
	}
}

// volume has the name of a disk as its argument.
const volume = `
apiVersion: v1
kind: PersistentVolume
metadata: {name: %[1]s}
spec:
  capacity: {storage: 10Gi}
  accessModes: [ReadWriteOnce]
  local: {path: /volumes/%[1]s}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [guest]}]}]}}`

func (c cluster) join(t *testing.T) {
	c.guest.write(t, c.CAFile, read(t, c.CAFile))
	c.guest.write(t, "/etc/kubernetes/kubeconfig", read(t, c.Kubeconfig))
	c.guest.run(t, fmt.Sprint("/mnt/node ", hostIP, " ", podRange, " ", strings.Join(volumeDisks, " ")))
	for _, disk := range volumeDisks {
		must(t, c.Apply(fmt.Sprintf(volume, disk)))
	}
	await(t, "the node is ready", func() bool { return c.isTrue("/api/v1/nodes/guest", "Ready") })

	// Without the rules of kube-proxy, a call of a Service would only time out.
	c.guest.run(t, "until iptables --wait --table nat --list-rules KUBE-SERVICES; do systemctl is-active kube-proxy; sleep 2; done")
}

type condition struct{ Type, Status string }

// isTrue reports whether an object exists, and has a condition.
func (c cluster) isTrue(path, name string) bool {
	var object struct {
		Status struct{ Conditions []condition }
	}
	return c.Get(path, &object) == nil && slices.Contains(object.Status.Conditions, condition{name, "True"})
}

type pod struct {
	Metadata struct{ Name, UID string }
	Status   struct {
		PodIP             string
		Conditions        []condition
		ContainerStatuses []container
	}
}

type container struct {
	Name, Image, ContainerID string
	RestartCount             int
	LastState                struct{ Terminated struct{ Reason string } }
}

func (p pod) isReady() bool { return slices.Contains(p.Status.Conditions, condition{"Ready", "True"}) }

// container returns the zero value until the kubelet has reported the container.
func (p pod) container(name string) container {
	for _, c := range p.Status.ContainerStatuses {
		if c.Name == name {
			return c
		}
	}
	return container{}
}

func (c cluster) pods(t *testing.T, namespace, selector string) []pod {
	t.Helper()
	var list struct{ Items []pod }
	must(t, c.Get("/api/v1/namespaces/"+namespace+"/pods?labelSelector="+url.QueryEscape(selector), &list))
	return list.Items
}

// dial returns a client of a port of a Service, so its calls pass through kube-proxy's rules.
func (c cluster) dial(t *testing.T, namespace, service, port string) endpoint {
	t.Helper()
	var object struct{ Spec struct{ ClusterIP string } }
	must(t, c.Get("/api/v1/namespaces/"+namespace+"/services/"+service, &object))
	return dial(t, net.JoinHostPort(object.Spec.ClusterIP, port))
}

func (c cluster) addNamespace(t *testing.T, name, labels string) {
	must(t, c.Apply(fmt.Sprintf("{apiVersion: v1, kind: Namespace, metadata: {name: %s, labels: {%s}}}", name, labels)))
}

// addSecret makes a Secret, each of whose keys has a file of the script build.
func (c cluster) addSecret(t *testing.T, namespace, name string, files map[string]string) {
	data := object{}
	for key, file := range files {
		data[key] = read(t, built("secrets/"+file))
	}
	manifest, err := json.Marshal(object{"apiVersion": "v1", "kind": "Secret", "metadata": object{"name": name, "namespace": namespace}, "stringData": data})
	must(t, err)
	must(t, c.Apply(string(manifest)))
}

// prepareRelease makes a namespace with the Secrets of a new project named shop.
func (c cluster) prepareRelease(t *testing.T, namespace string) {
	c.addNamespace(t, namespace, "")
	c.addSecret(t, namespace, "shop-tls", map[string]string{"tls.crt": "cert.pem", "tls.key": "key.pem"})
	c.addSecret(t, namespace, "shop-tokens", map[string]string{"tokens": "tokens"})
}

// helm installs or upgrades the chart, and waits for its pods. They request less CPU, so that they fit on one node.
func (c cluster) helm(t *testing.T, namespace, release string, flags ...string) {
	t.Helper()
	_, err := c.Helm(append([]string{
		"upgrade", "--install", release, kubetest.Chart(t), "--namespace", namespace, "--wait", "--timeout", patience.String(), "--set", "resources.requests.cpu=100m",
	}, flags...)...)
	must(t, err)
}

// projectValues returns the flag for the values of a new project named shop.
func projectValues(t *testing.T) string {
	path := filepath.Join(t.TempDir(), "values.yaml")
	values := strings.ReplaceAll(read(t, checkout("internal/cli/scaffold/templates/go/values.yaml")), "RELEASE", "shop")
	must(t, os.WriteFile(path, []byte(values), 0o600))
	return "--values=" + path
}

// explain logs the events of a namespace, and the last output of its containers, if the test has failed.
func (c cluster) explain(t *testing.T, namespace string) {
	if !t.Failed() {
		return
	}
	var events struct {
		Items []struct {
			InvolvedObject         struct{ Name string }
			LastTimestamp, Message string
		}
	}
	if err := c.Get("/api/v1/namespaces/"+namespace+"/events", &events); err != nil {
		t.Log(err)
	}
	for _, event := range events.Items {
		t.Log(event.LastTimestamp, event.InvolvedObject.Name, event.Message)
	}
	c.guest.explain(t, "tail --lines=25 /var/log/pods/"+namespace+"_*/*/*.log")
}
