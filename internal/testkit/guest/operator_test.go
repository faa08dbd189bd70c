//go:build integration && linux

package guest

import (
	"net/http"
	"strings"
	"testing"
)

// The Secrets are those of "TLS and tokens" in injection.md.
func (c cluster) testOperator(t *testing.T) {
	defer c.explain(t, "holdfast")
	c.prepareRelease(t, "holdfast")
	c.addSecret(t, "holdfast", "shop-watcher", map[string]string{"token": "watcher", "ca.crt": "cert.pem"})
	c.helm(t, "holdfast", "holdfast",
		"--set=tlsSecret=shop-tls,tokensSecret=shop-tokens,operator.enabled=true,operator.tokenSecret=shop-watcher,operator.caSecret=shop-watcher")

	c.addNamespace(t, "shop", `kar.ibm.com/enabled: "true"`)
	for _, name := range []string{"kar.ibm.com.runtime-config", "holdfast-client"} {
		c.addSecret(t, "shop", name, map[string]string{"token": "worker", "ca.crt": "cert.pem"})
	}
	c.addSecret(t, "shop", "holdfast-proxy", map[string]string{"tls.crt": "cert.pem", "tls.key": "key.pem", "tokens": "tokens"})

	t.Run("injects KAR", c.testKAR)
	t.Run("runs Cloudstate", c.testCloudstate)
}

// The applications request CPU, because the other pods would otherwise starve them.
const bankDeployment = `
apiVersion: apps/v1
kind: Deployment
metadata: {name: bank, namespace: shop}
spec:
  selector: {matchLabels: {app: bank}}
  template:
    metadata:
      labels: {app: bank}
      annotations: {kar.ibm.com/app: bank, kar.ibm.com/actors: "Account,Ledger"}
    spec:
      containers: [{name: bank, image: "bank:1", args: [bank.js], resources: {requests: {cpu: 300m}}}]`

// clientJob completes only if its sidecar ends with it.
const clientJob = `
apiVersion: batch/v1
kind: Job
metadata: {name: client, namespace: shop}
spec:
  backoffLimit: 0
  template:
    metadata:
      annotations: {kar.ibm.com/app: bank}
    spec:
      restartPolicy: Never
      containers: [{name: client, image: "bank:1", args: [client.js], resources: {requests: {cpu: 300m}}}]`

func (c cluster) testKAR(t *testing.T) {
	defer c.explain(t, "shop")
	server := c.dial(t, "holdfast", "holdfast", "7070")
	server.wantLogin(t, "/v1/whoami")
	deposit := func() string {
		return run(t, built("package/usr/bin/holdfast"), "kar", "invoke", "-server", server.url, "-tls-ca", built("secrets/cert.pem"),
			"-token-file", built("secrets/worker"), "-app", "shop.bank", "Account", "ada", "deposit", "5")
	}
	must(t, c.Apply(bankDeployment))
	bank := c.awaitPod(t, "app=bank", "is ready", pod.isReady)
	want(t, "the first balance", deposit(), "Method result: 5")

	const job = "/apis/batch/v1/namespaces/shop/jobs/client"
	must(t, c.Apply(clientJob))
	await(t, "the client ends", func() bool { return c.isTrue(job, "Complete") || c.isTrue(job, "Failed") })
	output := c.guest.run(t, "cat /var/log/pods/shop_client-*/client/0.log")
	if !c.isTrue(job, "Complete") || !strings.Contains(output, "total 300\n") || !strings.HasSuffix(output, "the ledger has 73") {
		t.Errorf("want a complete Job with a total of 300, and 73 in the ledger; its output is:\n%s", output)
	}

	// The probes must restart an application that has outlived its sidecar, and only once.
	c.kill(t, bank.container("kar"))
	c.awaitPod(t, "app=bank", "has restarted its application", func(p pod) bool { return p.container("bank").RestartCount > 0 && p.isReady() })
	want(t, "the second balance", deposit(), "Method result: 10")
	want(t, "the restarts of the application", c.pods(t, "shop", "app=bank")[0].container("bank").RestartCount, 1)

	must(t, c.Delete("/apis/apps/v1/namespaces/shop/deployments/bank"))
}

const cartService = `
apiVersion: cloudstate.io/v1alpha1
kind: StatefulService
metadata: {name: cart, namespace: shop}
spec:
  containers: [{image: "cart:1", resources: {requests: {cpu: 300m}}}]`

func (c cluster) testCloudstate(t *testing.T) {
	defer c.explain(t, "shop")
	const selector = "cloudstate.io/stateful-service=cart"
	must(t, c.Apply(cartService))
	await(t, "the StatefulService is ready", func() bool {
		return c.isTrue("/apis/cloudstate.io/v1alpha1/namespaces/shop/statefulservices/cart", "Ready")
	})
	cart := c.dial(t, "shop", "cart", "80")
	const tea = `{"productId": "tea", "quantity": 2}`
	cart.succeed(t, http.MethodPost, "/carts/ada/items", tea, "first")
	cart.wantLogin(t, "/carts/ada")

	// A new pod finds the cart, and knows the idempotency key.
	old := c.pods(t, "shop", selector)[0].Metadata
	must(t, c.Delete("/api/v1/namespaces/shop/pods/"+old.Name))
	c.awaitPod(t, selector, "is replaced", func(p pod) bool { return p.Metadata.UID != old.UID && p.isReady() })
	cart.succeed(t, http.MethodPost, "/carts/ada/items", tea, "first")
	cart.succeed(t, http.MethodPost, "/carts/ada/items", tea, "second")
	want(t, "the cart", cart.succeed(t, http.MethodGet, "/carts/ada", "", ""), `{"items":[{"productId":"tea","quantity":4}]}`)

	must(t, c.Delete("/apis/cloudstate.io/v1alpha1/namespaces/shop/statefulservices/cart"))
}

// awaitPod waits until the namespace shop has exactly one pod with a label, and a condition holds for it.
func (c cluster) awaitPod(t *testing.T, selector, what string, holds func(pod) bool) pod {
	t.Helper()
	var pods []pod
	await(t, "the pod with "+selector+" "+what, func() bool {
		pods = c.pods(t, "shop", selector)
		return len(pods) == 1 && holds(pods[0])
	})
	return pods[0]
}

func (c cluster) kill(t *testing.T, victim container) {
	c.guest.run(t, "ctr --namespace k8s.io tasks kill --signal SIGKILL "+strings.TrimPrefix(victim.ContainerID, "containerd://"))
}
