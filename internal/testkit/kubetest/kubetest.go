// Package kubetest runs a real control plane of Kubernetes for tests: etcd, the API server with RBAC, and the
// controller manager. There is no kubelet, so pods are created but never run, unless a test brings one to
// StartForKubelet.
//
// It needs HOLDFAST_KUBERNETES=1, and etcd, kube-apiserver, kube-controller-manager and helm on the PATH.
// The names of tests that use it contain "OnKubernetes", by which .ci/run selects them.
//
// Invariants:
//
//  1. The processes of Start listen only on 127.0.0.1. A webhook behind a Service is down, because it has no endpoints;
//     register one by its URL.
//  2. They, and helm, get nothing from the environment of the test, so they never find another cluster.
//  3. They end with their test and, on Linux, with the process of the test.
package kubetest

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Cluster is a running control plane. Its methods act as an administrator, and are safe for concurrent use.
type Cluster struct {
	URL        string // of the API server
	Kubeconfig string // the file of an administrator
	CAFile     string // the authority of the API server's certificate
	Token      string // of the administrator

	t         testing.TB
	directory string
	client    *http.Client
}

// Need skips the test unless HOLDFAST_KUBERNETES is 1, and then fails it if a program is missing.
func Need(t testing.TB) {
	t.Helper()
	if os.Getenv("HOLDFAST_KUBERNETES") != "1" {
		t.Skip("it needs the programs of Kubernetes: HOLDFAST_KUBERNETES=1 runs it, as .ci/run does")
	}
	for _, program := range []string{"etcd", "kube-apiserver", "kube-controller-manager", "helm"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Fatalf("HOLDFAST_KUBERNETES is set: %v", err)
		}
	}
}

// Start calls Need, and returns a cluster that answers, after some seconds. Deployments and StatefulSets get
// their pods, and objects are deleted with their owners.
//
// Start applies the manifests before it starts the controllers. Pass Definitions here if a test deletes an
// owner of such a kind: the garbage collector looks for new kinds only twice a minute.
func Start(t testing.TB, manifests ...string) *Cluster {
	t.Helper()
	c := startAPIServer(t, "127.0.0.1", "--endpoint-reconciler-type=none", "--disable-admission-plugins=ServiceAccount", "--service-cluster-ip-range=10.0.0.0/24")
	for _, manifest := range manifests {
		c.must(c.Apply(manifest))
	}
	c.startControllers("--controllers=" + workloadControllers)
	return c
}

const workloadControllers = "deployment,replicaset,statefulset,garbagecollector"

// startAPIServer returns a cluster without controllers, which listens on an IP address.
func startAPIServer(t testing.TB, address string, flags ...string) *Cluster {
	t.Helper()
	Need(t)
	port := strconv.Itoa(livetest.FreePort(t))
	c := &Cluster{URL: "https://" + net.JoinHostPort(address, port), Token: rand.Text(), t: t, directory: t.TempDir()}
	c.certify(net.ParseIP(address))
	c.write("tokens.csv", c.Token+",test,test,system:masters\n")
	c.Kubeconfig = c.write("kubeconfig", fmt.Sprintf(kubeconfig, c.URL, c.CAFile, c.Token))

	store, peer := fmt.Sprint("http://127.0.0.1:", livetest.FreePort(t)), fmt.Sprint("http://127.0.0.1:", livetest.FreePort(t))
	storing := c.spawn("etcd", "--data-dir=etcd", "--unsafe-no-fsync", "--log-level=error", "--listen-client-urls="+store, "--advertise-client-urls="+store,
		"--listen-peer-urls="+peer, "--initial-advertise-peer-urls="+peer, "--initial-cluster=default="+peer)
	serving := c.spawn("kube-apiserver", append(flags, "--etcd-servers="+store, "--bind-address="+address, "--advertise-address="+address, "--secure-port="+port,
		"--enable-aggregator-routing", "--enable-priority-and-fairness=false",
		"--tls-cert-file=cert.pem", "--tls-private-key-file=key.pem", "--token-auth-file=tokens.csv", "--authorization-mode=RBAC",
		"--service-account-issuer=test", "--service-account-key-file=key.pem", "--service-account-signing-key-file=key.pem")...)

	livetest.Eventually(t, "the API server is ready", func() bool {
		time.Sleep(100 * time.Millisecond) // the server needs the processors
		if storing.Err() != nil || serving.Err() != nil {
			t.Fatal("the control plane has ended")
		}
		return c.Get("/readyz", nil) == nil && c.Get("/api/v1/namespaces/default", nil) == nil
	})
	return c
}

func (c *Cluster) startControllers(flags ...string) {
	c.spawn("kube-controller-manager", append(flags, "--kubeconfig="+c.Kubeconfig, "--secure-port=0", "--leader-elect=false", "--kube-api-qps=500", "--kube-api-burst=500")...)
}

// kubeconfig has the URL, the file of the authority and the token as its arguments.
const kubeconfig = `apiVersion: v1
kind: Config
current-context: test
contexts: [{name: test, context: {cluster: test, user: test}}]
clusters: [{name: test, cluster: {server: %q, certificate-authority: %q}}]
users: [{name: test, user: {token: %q}}]
`

// outputBytes is how much a failed test shows of the end of each process's output.
const outputBytes = 2000

// spawn runs a program until the test ends. The context ends with the program.
func (c *Cluster) spawn(program string, arguments ...string) context.Context {
	c.t.Helper()
	command, output := exec.Command(program, arguments...), &livetest.Buffer{}
	command.Dir, command.Env, command.Stdout, command.Stderr = c.directory, []string{"GOGC=300"}, output, output
	running, kill, err := livetest.Spawn(command)
	c.must(err)
	c.t.Cleanup(func() {
		if text := output.String(); running.Err() != nil {
			c.t.Errorf("%s has ended: %v\n%s", program, context.Cause(running), text[max(0, len(text)-outputBytes):])
		} else if c.t.Failed() && program == "kube-controller-manager" { // it says why a pod was refused
			c.t.Logf("the last output of %s:\n%s", program, text[max(0, len(text)-outputBytes):])
		}
		kill()
	})
	return running
}

// certify makes the API server's certificate, whose key also signs the tokens of service accounts.
func (c *Cluster) certify(address net.IP) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	c.must(err)
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "kubetest"}, IPAddresses: []net.IP{address, net.ParseIP(apiServiceIP)},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageDigitalSignature,
	}
	signed, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	c.must(err)
	private, err := x509.MarshalECPrivateKey(key)
	c.must(err)
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: signed})
	c.CAFile = c.write("cert.pem", string(certificate))
	c.write("key.pem", string(pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: private})))
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(certificate)
	c.client = &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}, Timeout: time.Minute}
	c.t.Cleanup(c.client.CloseIdleConnections)
}

// write makes a file in the cluster's directory, and returns its path.
func (c *Cluster) write(name, text string) string {
	path := filepath.Join(c.directory, name)
	c.must(os.WriteFile(path, []byte(text), 0o600))
	return path
}

func (c *Cluster) must(err error) {
	if c.t.Helper(); err != nil {
		c.t.Fatal(err)
	}
}
